"""Checks the changes that no other check knows about, by their content, their timing and the errors that name them.

A change can be the cause only if it is known to have changed something, which an earlier value or a deletion shows.
Without that it is a lead, unless errors name the setting, or the changed resource at once fails for no other reason.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from incident_commander.core.aws.account import Edit, Resource
from incident_commander.core.aws.api_calls import describe_call_edits, describe_call_object
from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Change
from incident_commander.diagnosis.defects.detected import CERTAIN, POSSIBLE, PROBABLE, DetectedDefect
from incident_commander.diagnosis.meaning.observation_kinds import (
    ACCESS_DENIED,
    NO_ANSWER,
    UNRELATED_TO_SETTINGS,
    WITHOUT_REASON,
    load_observation_kinds,
)

from ..blame import Blamed, find_first_similar_edit, find_recent_release
from ..change_content import CODE, ChangeContent, find_risky_content, list_change_edits, measure_edit_growth
from ..change_mentions import ChangeMention, find_resource_mention, find_setting_mention
from ..explaining import build_resource_defect
from ..logged_errors import ANY_ERROR, ANY_TEXT, LoggedError
from ..matching import choose_blamed_service
from ..removed_parts import removes_unused_part
from ..service_errors import parse_aws_service_error
from ..signatures import Signature
from ..timing import LAG_SECONDS, RECENT_SECONDS
from ..view import InspectedAccount

_AT_ONCE_SECONDS = 100.0
"""A problem that begins this soon after a change makes the change a suspect, whatever its content."""
_SOON_SECONDS = 200.0
"""The same limit if more speaks for the change: its effect is known, or the changed resource itself fails."""
_MAX_UNEXPLAINED_DELAY_SECONDS = 300.0
"""A change that takes nothing away and that no error names is not a suspect for a problem that begins later."""
_MAX_REMOVAL_DELAY_SECONDS = 3600.0
"""How long a deletion stays a suspect. Caches, credentials and open connections can hide it for that long."""
_MAX_REPLACEMENT_SECONDS = 300.0
"""A tool that replaces a resource creates the new one at most this long before or after it deletes the old one."""
_LOOK_UP = "aws cloudtrail lookup-events --lookup-attributes AttributeKey=EventName,AttributeValue={call}"
_CHANGED = Signature(
    fault="bad_config",
    title="{service} began failing after its {noun} was changed",
    what="The problem in {service} began right after a change",
    fix="Check whether the change was intended, and undo it if it was not.",
    command=_LOOK_UP,
)
_REMOVED = Signature(
    fault="bad_config",
    title="{service} began failing after the {noun} was {verb}",
    what="The problem in {service} began after the {noun} was {verb}",
    fix="Check whether the {noun} was {verb} on purpose, and restore it if it was not.",
    command=_LOOK_UP,
)
_NETWORK_KINDS = ("security_group", "network_acl", "route_table", "nat_gateway", "subnet", "vpc")
_PROVABLE_KINDS = (*_NETWORK_KINDS, "role", "target_group")
"""The types of resources in which a harmful change leaves a defect that another check can usually prove."""
_BLOCKED_OR_DENIED = NO_ANSWER | ACCESS_DENIED


@dataclass(frozen=True, slots=True)
class _Suspect:
    """A change that may have caused the problem.

    Attributes:
        services: The services that use the changed resource, and their callers.
    """

    change: Change
    resource: Resource
    content: ChangeContent
    services: Sequence[ServiceName]

    @property
    def call_name(self) -> str:
        return self.change.call.name if self.change.call else ""

    @property
    def reducing_edit(self) -> Edit | None:
        """The first edit that lowers a number or switches something off."""
        for edit in self.content.changed_edits or self.content.edits:
            if (measure_edit_growth(edit) or 0) < 0 or edit.after in ("false", "0", ""):
                return edit
        return None


def changed_setting(account: InspectedAccount) -> Iterator[DetectedDefect]:
    """Report the recent changes that can explain the problem. A release counts only if it changed a setting."""
    latest = account.now if account.began is None else account.onset
    for change, resource in account.changes_to(account.state.resources, latest):
        suspect = _suspect(change, resource, account)
        if suspect and (defect := _defect(suspect, account)):
            yield defect


def _suspect(change: Change, resource: Resource, account: InspectedAccount) -> _Suspect | None:
    """Return a change as a suspect, unless its content is harmless or it is a response to the problem."""
    content = _replacement(change, resource, account) or find_risky_content(change)
    if content is None or account.is_response(change, resource):
        return None
    if resource.kind not in _PROVABLE_KINDS and removes_unused_part(change, resource, account):
        return None
    first_edits = [edit for edit in content.edits if not _continues_earlier_edit(change, resource, edit, account)]
    if content.edits and not first_edits and not content.removal:
        return None
    services = [*account.state.users(resource), *account.callers(resource)]
    return _Suspect(change, resource, replace(content, edits=first_edits), services)


def _replacement(change: Change, resource: Resource, account: InspectedAccount) -> ChangeContent | None:
    """Return a call that created a resource as its replacement, if the same author deleted one of its type."""
    if change.call is None or not change.call.name.startswith("Create") or resource.kind in _PROVABLE_KINDS:
        return None
    deletion = change.call.name.replace("Create", "Delete", 1), change.author
    for other in account.changes:
        is_close = abs((other.at - change.at).total_seconds()) <= _MAX_REPLACEMENT_SECONDS
        if is_close and other.call and not other.call.error and (other.call.name, other.author) == deletion:
            return ChangeContent(edits=(), removal="replaced", has_harmless_purpose=False)
    return None


def _continues_earlier_edit(change: Change, resource: Resource, edit: Edit, account: InspectedAccount) -> bool:
    return find_first_similar_edit(Blamed(change, resource, edit), account.onset, account).change is not change


def _defect(suspect: _Suspect, account: InspectedAccount) -> DetectedDefect | None:
    mention = _mention_in_logs(suspect, account)
    since = mention.error.since if mention else _start_of_problem(suspect.services, account)
    delay_seconds = since - suspect.change.at.timestamp()
    max_delay_seconds = _MAX_REMOVAL_DELAY_SECONDS if suspect.content.removal else RECENT_SECONDS
    if not -LAG_SECONDS <= delay_seconds <= max_delay_seconds:
        return None
    certainty = _certainty(suspect, mention, delay_seconds, account)
    error = mention.error if mention else account.logged_error(suspect.services, ANY_ERROR)
    service = choose_blamed_service(suspect.resource, error, account)
    if not service or certainty is None:
        return None

    blamed = Blamed(suspect.change, suspect.resource, _blamed_edit(suspect, mention))
    defect = build_resource_defect(
        _signature(suspect),
        suspect.resource,
        service,
        account,
        since=since,
        signs=[error.clue] if error else (),
        blamed=blamed,
        certainty=certainty,
        values=_placeholders(suspect),
        reason=_reason(suspect, blamed, error),
    )
    return defect if certainty >= PROBABLE else replace(defect, cures=())


def _mention_in_logs(suspect: _Suspect, account: InspectedAccount) -> ChangeMention | None:
    content, resource = suspect.content, suspect.resource
    if not content.removal and (mention := find_setting_mention(content.edits, resource, suspect.services, account)):
        return mention
    return find_resource_mention(suspect.change, resource, suspect.services, account)


def _start_of_problem(services: Sequence[ServiceName], account: InspectedAccount) -> float:
    """Return when some services began to fail.

    Log lines date a problem more exactly than metrics do, above all those of a queue, which fills slowly.
    """
    starts = (error.since for error in account.logged_errors(services, ANY_TEXT))
    return min((at for at in starts if abs(at - account.onset) <= RECENT_SECONDS), default=account.onset)


# How certain it is that a change is the cause


def _certainty(
    suspect: _Suspect, mention: ChangeMention | None, delay_seconds: float, account: InspectedAccount
) -> float | None:
    """Return how certain it is that a change is the cause, or None if it is no suspect."""
    content = suspect.content
    if mention and (content.is_known_change or mention.edit):
        return CERTAIN
    if mention:
        return POSSIBLE if content.has_harmless_purpose else PROBABLE
    certainty = _certainty_by_timing(suspect, delay_seconds, account)
    if certainty is None:
        return None
    if suspect.resource.kind not in _PROVABLE_KINDS and _fails_at_once(suspect, delay_seconds, account):
        return PROBABLE
    return certainty if content.is_known_change else POSSIBLE


def _certainty_by_timing(suspect: _Suspect, delay_seconds: float, account: InspectedAccount) -> float | None:
    """Return the certainty of a change that no error names, or None if it is no suspect."""
    if not _is_near_problem(suspect, account) or _release_is_likelier(suspect, account):
        return None
    if suspect.resource.kind in _PROVABLE_KINDS:
        return _certainty_without_proof(suspect, delay_seconds, account)
    if suspect.content.removal:
        is_clear = delay_seconds <= RECENT_SECONDS and not _has_other_reason(suspect, account)
        return PROBABLE if is_clear else POSSIBLE
    if suspect.reducing_edit:
        return PROBABLE if delay_seconds <= _SOON_SECONDS else POSSIBLE
    is_clear = bool(suspect.content.changed_edits) and not _has_other_reason(suspect, account)
    if delay_seconds <= (_SOON_SECONDS if is_clear else _AT_ONCE_SECONDS):
        return PROBABLE
    return POSSIBLE if delay_seconds <= _MAX_UNEXPLAINED_DELAY_SECONDS else None


def _certainty_without_proof(suspect: _Suspect, delay_seconds: float, account: InspectedAccount) -> float | None:
    """Return the certainty of a change whose harm another check would probably have found."""
    if delay_seconds > RECENT_SECONDS:
        return None
    takes_away = bool(suspect.content.removal or suspect.reducing_edit)
    removes_targets = suspect.resource.kind == "target_group" and takes_away
    return POSSIBLE if removes_targets or account.logged_error(suspect.services, _BLOCKED_OR_DENIED) else None


def _fails_at_once(suspect: _Suspect, delay_seconds: float, account: InspectedAccount) -> bool:
    """Return whether a resource failed right after a call, and nothing else explains the call or the failure."""
    # A function's variables are hidden in CloudTrail, so such a call without edits may have changed anything.
    is_described = bool(suspect.content.edits or (suspect.call_name and suspect.resource.kind != "lambda_function"))
    if not is_described or suspect.content.has_harmless_purpose:
        return False
    if delay_seconds > _SOON_SECONDS or _has_other_reason(suspect, account):
        return False
    users = account.state.users(suspect.resource)
    has_failing_requests = any(span.service in users for span in account.first_symptoms.errors)
    if has_failing_requests or account.logged_error(users, ANY_ERROR):
        return True
    # The failures of a bucket or a key show only in the errors with which AWS answers its callers.
    errors = filter(account.is_main_error, account.logged_errors(suspect.services, ANY_TEXT))
    return any(parse_aws_service_error(error.text) for error in errors)


def _has_other_reason(suspect: _Suspect, account: InspectedAccount) -> bool:
    """Return whether the new errors around a changed resource give a reason that a setting would not cause.

    If it is not even known which setting was changed, any reason that they give counts.
    """
    content = suspect.content
    may_be_unchanged = content.is_whole_configuration and not content.is_known_change
    reasons = load_observation_kinds().keys() - WITHOUT_REASON if may_be_unchanged else UNRELATED_TO_SETTINGS
    return account.logged_error(suspect.services, reasons) is not None


def _is_near_problem(suspect: _Suspect, account: InspectedAccount) -> bool:
    """Return whether an alerting service needs the changed resource, and the services around it show an impact."""
    if account.began is None or account.near.isdisjoint(account.state.users(suspect.resource)):
        return False
    queue_is_alerting = not account.queues.isdisjoint(account.alerting)
    return queue_is_alerting or not account.abnormal.isdisjoint(suspect.services)


def _release_is_likelier(suspect: _Suspect, account: InspectedAccount) -> bool:
    """Return whether new code, in the change itself or in a clearly later release, is the better explanation."""
    settings = (edit.setting for edit in list_change_edits(suspect.change))
    has_new_code = any(CODE.search(setting) and "Version" not in setting for setting in settings)
    if suspect.change.kind == "deploy" and has_new_code:
        return True
    release = find_recent_release(account.resources_of(suspect.services), account.onset, account)
    return release is not None and (release.change.at - suspect.change.at).total_seconds() > _AT_ONCE_SECONDS


# What to say about a change


def _signature(suspect: _Suspect) -> Signature:
    signature = _REMOVED if suspect.content.removal else _CHANGED
    return signature.updated({"fault": "network_fault"}) if suspect.resource.kind in _NETWORK_KINDS else signature


def _placeholders(suspect: _Suspect) -> dict[str, str]:
    values = {"call": suspect.call_name}
    if suspect.content.removal and suspect.change.call:
        values |= {"noun": describe_call_object(suspect.change.call), "verb": suspect.content.removal}
    return values


def _blamed_edit(suspect: _Suspect, mention: ChangeMention | None) -> Edit | None:
    """Return the one setting that matters, or None if the change is blamed as a whole."""
    if suspect.content.removal:
        return None
    edit = mention.edit if mention and mention.edit else _only_edit_that_matters(suspect)
    if edit is None:
        return None
    # Otherwise, it is only a parameter of the call.
    is_setting = edit.setting in suspect.resource.settings or edit.before is not None or not edit.after
    return edit if is_setting else None


def _only_edit_that_matters(suspect: _Suspect) -> Edit | None:
    edits = suspect.content.changed_edits or suspect.content.edits
    if len(edits) == 1:
        return edits[0]
    # Among values that may only be repeated, a 0 or a `false` is most likely a default.
    return suspect.reducing_edit if suspect.content.changed_edits else None


def _reason(suspect: _Suspect, blamed: Blamed, error: LoggedError | None) -> str:
    content = suspect.content
    reason = blamed.clause
    if content.edits and blamed.edit is None and suspect.change.kind != "deploy":
        reason += f" ({describe_call_edits(content.changed_edits or content.edits, suspect.call_name)})"
    if error:
        reason += f", and {error.clue.what}"
    return reason
