"""Finds the change that caused a defect in an AWS account, and tells it apart from the attempts to fix it."""

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass

from ...domain.account import Edit, Resource
from ...domain.api_calls import edits_text
from ...domain.telemetry import Change
from .signatures import Signature
from .view import Account

RECENT_SECONDS = 600.0
"""How long before a problem a change is blamed if only its timing connects the two."""
_RELEASE_SECONDS = 900.0
"""The same for a release, which takes some minutes to replace all instances."""
_UNPROVEN_SECONDS = 180.0
"""A value that was set less than this long before a problem is not known to be healthy, because symptoms take time."""
_BURDENS = re.compile(r"(?i)batch|delay|window|^HealthyThreshold")
"""Matches the settings that leave less room when they are raised."""


@dataclass(frozen=True, slots=True)
class Blamed:
    """The change that caused a defect. `edit` is the setting that matters, if one does."""

    change: Change
    resource: Resource
    edit: Edit | None = None

    @property
    def when(self) -> str:
        """The time as a phrase, such as `at 12:03 UTC`."""
        is_exact = self.change.kind == "deploy" or (self.change.call and self.change.call.name)
        return f"{'at' if is_exact else 'after'} {self.change.at:%H:%M} UTC"

    @property
    def known_by(self) -> float:
        """The latest time at which the change may have been made, in seconds since the epoch."""
        return ((self.edit and self.edit.seen_at) or self.change.at).timestamp()

    @property
    def who(self) -> str:
        """The author, or `someone` until CloudTrail reports one."""
        return self.change.author if self.change.call and self.change.call.name and self.change.author else "someone"

    @property
    def clause(self) -> str:
        """What happened, such as `ana changed Timeout from 10 to 3 in the Lambda function cart at 12:03 UTC`."""
        call, where = self.change.call, f"the {self.resource.label} {self.when}"
        if self.edit and self.edit.after == "":
            return f"{self.who} removed {self.edit.setting} from {where}"
        if self.edit:
            return f"{self.who} changed {self.edit.text} in {where}"
        if self.change.kind == "deploy":
            known = (
                [each for each in call.edits if each.before is not None and each.setting != "CodeSha256"]
                if call
                else []
            )
            return f"{self.who} deployed {where}" + (f", which changed {edits_text(known)}" if known else "")
        return f"{self.who} called {call.name} on {where}" if call and call.name else f"{self.who} changed {where}"


def blamed_for(signature: Signature, resources: Sequence[Resource], since: float, account: Account) -> Blamed | None:
    """Return the change to some resources that explains a defect: a setting, else a call, else a release."""
    changes = account.changes_to(resources, since)
    if found := _by_setting(signature, changes, since):
        return first_of(found, since, account)
    return _by_call(signature, changes) or (release_of(resources, since, account) if signature.release else None)


def blamed_for_state(
    signature: Signature, resources: Sequence[Resource], since: float, account: Account
) -> Blamed | None:
    """Return the change that explains a defect, even if it was made after the signs of that defect began.

    A queue may back up because of a bad release, before a responder disables its trigger. The backlog then looks like
    a sign of the disabled trigger.
    """
    blamed = blamed_for(signature, resources, since, account)
    if not signature.is_state or (blamed and blamed.edit):
        return blamed
    responses = account.responses_to(resources)
    return _by_setting(signature, responses, since) or blamed or _by_call(signature, responses)


def first_of(blamed: Blamed, since: float, account: Account) -> Blamed:
    """Return the first of several edits that moved a setting the same way around the start of a problem.

    The value before that edit is the last one that is known to be healthy.
    """
    if blamed.edit is None:
        return blamed
    at, services = blamed.change.at.timestamp(), account.state.users(blamed.resource)
    began = min(since, at, account.first_symptoms.before(at, services) or at)
    same = (
        each
        for each in _edits(account.changes_to([blamed.resource], at))
        if each.edit and _moves_alike(each.edit, blamed.edit) and each.known_by >= began - _UNPROVEN_SECONDS
    )
    return min((blamed, *same), key=lambda each: each.change.at)


def release_of(resources: Sequence[Resource], since: float, account: Account) -> Blamed | None:
    """Return the release of some resources that was made shortly before a time. One before the symptoms comes first."""
    releases = (Blamed(*each) for each in account.changes_to(resources, since) if each[0].kind == "deploy")
    recent = [each for each in releases if since - each.change.at.timestamp() <= _RELEASE_SECONDS]
    return min(recent, key=lambda each: account.is_response(each.change, each.resource), default=None)


def growth_of(edit: Edit) -> float | None:
    """Return how much more room a number leaves, or None if it is no number or its earlier value is unknown."""
    try:
        return (float(edit.after or "") - float(edit.before or "")) * (-1 if _BURDENS.search(edit.setting) else 1)
    except ValueError:
        return None


def _edits(changes: Iterable[tuple[Change, Resource]]) -> Iterator[Blamed]:
    for change, resource in changes:
        edits = change.call.edits if change.call else ()
        yield from (Blamed(change, resource, edit) for edit in edits if edit.before != edit.after)


def _by_setting(signature: Signature, changes: Iterable[tuple[Change, Resource]], since: float) -> Blamed | None:
    for each in _edits(changes):
        if each.edit and signature.settings and signature.settings.search(each.edit.setting):
            growth, is_recent = growth_of(each.edit), since - each.change.at.timestamp() <= RECENT_SECONDS
            if is_recent if growth is None else (growth > 0) == signature.raised:
                return each
    return None


def _by_call(signature: Signature, changes: Iterable[tuple[Change, Resource]]) -> Blamed | None:
    for change, resource in changes:
        if change.call and signature.calls and signature.calls.search(change.call.name):
            return Blamed(change, resource)
    return None


def _moves_alike(one: Edit, other: Edit) -> bool:
    return one.setting == other.setting and (growth_of(one) or 0) * (growth_of(other) or 0) >= 0
