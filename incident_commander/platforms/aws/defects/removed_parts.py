"""Decides whether the part that a call removed from a resource, such as an image or a DNS record, was in use."""

import re

from incident_commander.core.aws.account import Resource
from incident_commander.core.aws.api_calls import describe_call_removal
from incident_commander.core.aws.identifiers import extract_resource_name
from incident_commander.core.telemetry import Change

from .view import InspectedAccount

_MIN_NAME_CHARACTERS = 4
"""A shorter value is a type or an option rather than the name of a part."""
_OPTION = re.compile(r"true|false|delete|\d+|\[hidden\]")
"""Matches the values of a request that only control how something is removed."""


def removes_unused_part(change: Change, resource: Resource, account: InspectedAccount) -> bool:
    """Return whether a call removed a named part of a resource that no configuration, report or new error mentions."""
    call = change.call
    if call is None or not describe_call_removal(call):
        return False
    values = (*call.mentions, *(edit.after for edit in call.edits if edit.after))
    own_names = {extract_resource_name(identifier) for identifier in (resource.id, resource.name, *resource.aliases)}
    names = {extract_resource_name(value) for value in values} - own_names
    part_names = {name for name in names if len(name) >= _MIN_NAME_CHARACTERS and not _OPTION.fullmatch(name)}
    return bool(part_names) and part_names.isdisjoint(account.words_in_use)
