"""Defines the fields that the JSON and YAML readers yield."""

from pydantic import JsonValue

ITEM, END = "items[]", "}"
Field = tuple[str, JsonValue]
"""A field of a document, as a (name, value) pair.

Each list item is a separate field with the name `ITEM`, and a field with the name `END` marks the end of the document.
"""
