"""Searches runbooks, documents and past incidents for a language model."""
