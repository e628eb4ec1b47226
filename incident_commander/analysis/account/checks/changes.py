"""Checks the changes that no other check knows about, by their content, their timing and the errors that name them."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from ....domain.account import Edit, Resource
from ....domain.api_calls import REMOVING, edits_text
from ....domain.base import ServiceName
from ....domain.telemetry import Change
from ....domain.texts.secret_patterns import HIDDEN
from ...defects.detected import CERTAIN, POSSIBLE, PROBABLE, DetectedDefect
from ...meaning.observation_kinds import ACCESS_DENIED, NO_ANSWER
from ..blame import Blamed, edits_of, first_similar_edit, growth_of, release_of
from ..explaining import defect_of
from ..logged_errors import ANY_ERROR, LoggedError
from ..matching import blamed_service
from ..signatures import Signature
from ..timing import LAG_SECONDS, RECENT_SECONDS
from ..view import Account

_AT_ONCE_SECONDS = 100.0
"""A problem that begins this soon after a change makes the change a suspect, whatever its content."""
_AFTER_REDUCTION_SECONDS = 200.0
"""The same limit for a change that takes something away. Spare capacity can hide that for a while."""
_MAX_UNEXPLAINED_DELAY_SECONDS = 300.0
"""A change that takes nothing away and that no error names is not a suspect for a problem that begins later."""
_ADDING = re.compile(
    r"Authorize|AttachRole|AddPermission|RegisterTargets|Enable|Subscribe|Start(?!Deployment)"
    r"|Rotate|Restore|Create(?!NetworkAclEntry|PolicyVersion|Deployment|Rule|Route$)|UpdateFunctionCode"
)
"""Matches the calls that only add something, which seldom breaks what already works."""
_HARMLESS = re.compile(
    r"description|(?<!Message)retention|backup|maintenance|monitoring|insights|deletionProtection|logs?\b|logging"
    r"|LOG_LEVEL|tracing|tags?\b|copyTags|autoMinor|snapshot|metricsEnabled|pointInTime|rotation",
    re.I,
)
"""Matches the settings that do not affect how requests are served."""
_CODE = re.compile(r"image$|CodeSha256|FunctionVersion")
"""Matches the settings that hold code. The rules about releases judge those."""
_ANYTHING = re.compile(".")
_MIN_NAME_CHARACTERS = 4
"""A shorter name could occur in an error by chance."""
_AROUND_HOST = re.compile(r"^\w+://(?:\[hidden\]@)?|[:/].*")
"""Matches the parts of an address before and after its host name."""
_CHANGED = Signature(
    fault="bad_config",
    title="{service} began failing after its {noun} was changed",
    what="The problem in {service} began right after a change",
    fix="Check whether the change was intended, and undo it if it was not.",
    command="aws cloudtrail lookup-events --lookup-attributes AttributeKey=EventName,AttributeValue={call}",
)
_NETWORK_KINDS = ("security_group", "network_acl", "route_table", "nat_gateway", "subnet", "vpc")
_PROVABLE_KINDS = (*_NETWORK_KINDS, "role", "target_group")
"""The types of resources in which a harmful change leaves a defect that another check can usually prove."""
_BLOCKED_OR_DENIED = NO_ANSWER | ACCESS_DENIED


@dataclass(frozen=True, slots=True)
class _Suspect:
    """A change that may have caused the problem.

    Attributes:
        edits: The risky edits of the change.
        services: The services that use the changed resource, and their callers.
    """

    change: Change
    resource: Resource
    edits: Sequence[Edit]
    services: Sequence[ServiceName]

    @property
    def call_name(self) -> str:
        return self.change.call.name if self.change.call else ""

    @property
    def is_release(self) -> bool:
        return self.change.kind == "deploy"

    @property
    def is_removal(self) -> bool:
        return REMOVING.match(self.call_name) is not None

    @property
    def reducing_edit(self) -> Edit | None:
        """The first edit that lowers a number or switches something off."""
        for edit in self.edits:
            if (growth_of(edit) or 0) < 0 or edit.after in ("false", "0", ""):
                return edit
        return None


@dataclass(frozen=True, slots=True)
class _Mention:
    """A new error that names the setting or the new value of `edit`, or else the changed resource."""

    error: LoggedError
    edit: Edit | None = None


def changed_setting(account: Account) -> Iterator[DetectedDefect]:
    """Report the recent changes that can explain the problem. A release counts only if it changed a setting."""
    latest = account.now if account.began is None else account.onset
    for change, resource in account.changes_to(account.state.resources, latest):
        suspect = _suspect(change, resource, account)
        if suspect and (defect := _defect(suspect, account)):
            yield defect


def _suspect(change: Change, resource: Resource, account: Account) -> _Suspect | None:
    """Return a change as a suspect, unless its content is harmless or it is a response to the problem."""
    call_name = change.call.name if change.call else ""
    if _ADDING.match(call_name):
        return None
    edits = _suspect_edits(change, resource, account)
    has_unknown_content = bool(call_name) and not edits_of(change) and change.kind != "deploy"
    may_break_something = edits or has_unknown_content or REMOVING.match(call_name)
    if not may_break_something or account.is_response(change, resource):
        return None
    services = [*account.state.users(resource), *account.callers(resource)]
    return _Suspect(change=change, resource=resource, edits=edits, services=services)


def _suspect_edits(change: Change, resource: Resource, account: Account) -> list[Edit]:
    """Return the risky edits of a change, except those that only continue an edit of the same setting."""
    edits = []
    for edit in edits_of(change):
        may_be_unchanged = change.kind == "deploy" and edit.before is None  # a release repeats all of its settings
        if may_be_unchanged or not _is_risky(edit):
            continue
        if first_similar_edit(Blamed(change, resource, edit), account.onset, account).change is change:
            edits.append(edit)
    return edits


def _is_risky(edit: Edit) -> bool:
    """Return whether an edit can break something. More capacity or a longer timeout is assumed not to."""
    is_unchanged = edit.before == edit.after and edit.after != HIDDEN
    if is_unchanged or _HARMLESS.search(edit.setting) or _CODE.search(edit.setting):
        return False
    return (growth_of(edit) or 0) <= 0


def _defect(suspect: _Suspect, account: Account) -> DetectedDefect | None:
    mention = _mention_in_logs(suspect, account)
    since = mention.error.since if mention else _start_of_problem(suspect.services, account)
    delay_seconds = since - suspect.change.at.timestamp()
    if not -LAG_SECONDS <= delay_seconds <= RECENT_SECONDS:
        return None
    certainty = CERTAIN if mention else _certainty_by_timing(suspect, delay_seconds, account)
    error = mention.error if mention else account.logged_error(suspect.services, ANY_ERROR)
    service = blamed_service(suspect.resource, error, account)
    if not service or certainty is None:
        return None

    blamed = Blamed(suspect.change, suspect.resource, _blamed_edit(suspect, mention))
    defect = defect_of(
        _CHANGED.updated({"fault": "network_fault"}) if suspect.resource.kind in _NETWORK_KINDS else _CHANGED,
        suspect.resource,
        service,
        account,
        since=since,
        signs=[error.clue] if error else (),
        blamed=blamed,
        certainty=certainty,
        values={"call": suspect.call_name},
        reason=_reason(suspect, blamed, error),
    )
    return defect if certainty >= PROBABLE else replace(defect, cures=())


def _start_of_problem(services: Sequence[ServiceName], account: Account) -> float:
    """Return when some services began to fail.

    Log lines date a problem more exactly than metrics do, above all those of a queue, which fills slowly.
    """
    starts = (error.since for error in account.logged_errors(services, _ANYTHING))
    return min((at for at in starts if abs(at - account.onset) <= RECENT_SECONDS), default=account.onset)


def _blamed_edit(suspect: _Suspect, mention: _Mention | None) -> Edit | None:
    """Return the one setting that matters, or None if the change is blamed as a whole."""
    edit = mention.edit if mention and mention.edit else suspect.reducing_edit
    if edit is None and len(suspect.edits) == 1:
        edit = suspect.edits[0]
    if edit is None or suspect.is_removal:
        return None
    # Otherwise, it is only a parameter of the call.
    is_setting = edit.setting in suspect.resource.settings or edit.before is not None or not edit.after
    return edit if is_setting else None


def _reason(suspect: _Suspect, blamed: Blamed, error: LoggedError | None) -> str:
    reason = blamed.clause
    if suspect.edits and blamed.edit is None and not suspect.is_release:
        reason += f" ({edits_text(suspect.edits, suspect.call_name)})"
    if error:
        reason += f", and {error.clue.what}"
    return reason


def _certainty_by_timing(suspect: _Suspect, delay_seconds: float, account: Account) -> float | None:
    """Return the certainty of a change that no error names, or None if it is no suspect."""
    if not _is_near_problem(suspect, account) or _release_is_likelier(suspect, account):
        return None
    takes_away = suspect.is_removal or suspect.reducing_edit is not None
    if suspect.resource.kind in _PROVABLE_KINDS:
        removes_targets = suspect.resource.kind == "target_group" and takes_away
        return POSSIBLE if removes_targets or account.logged_error(suspect.services, _BLOCKED_OR_DENIED) else None
    if takes_away:
        return PROBABLE if delay_seconds <= _AFTER_REDUCTION_SECONDS else POSSIBLE
    if delay_seconds <= _AT_ONCE_SECONDS:
        return PROBABLE
    return POSSIBLE if delay_seconds <= _MAX_UNEXPLAINED_DELAY_SECONDS else None


def _is_near_problem(suspect: _Suspect, account: Account) -> bool:
    """Return whether an alerting service needs the changed resource, and the services around it show an impact."""
    if account.began is None or account.near.isdisjoint(account.state.users(suspect.resource)):
        return False
    queue_is_alerting = not account.queues.isdisjoint(account.alerting)
    return queue_is_alerting or not account.abnormal.isdisjoint(suspect.services)


def _release_is_likelier(suspect: _Suspect, account: Account) -> bool:
    """Return whether new code, in the change itself or in a clearly later release, is the better explanation."""
    settings = (edit.setting for edit in edits_of(suspect.change))
    if suspect.is_release and any(_CODE.search(setting) and "Version" not in setting for setting in settings):
        return True
    release = release_of(account.resources_of(suspect.services), account.onset, account)
    return release is not None and (release.change.at - suspect.change.at).total_seconds() > _AT_ONCE_SECONDS


def _mention_in_logs(suspect: _Suspect, account: Account) -> _Mention | None:
    """Return a new error that names a changed setting, its new value or the changed resource."""
    resource = suspect.resource
    # CloudTrail does not show which variables of a function were changed.
    variables = [Edit(setting=name, after=value) for name, value in resource.settings.items() if name.isupper()]
    for edit in suspect.edits or variables:
        pattern = "|".join(rf"(?<![\w.-]){re.escape(word)}(?![\w-])" for word in _distinctive_words(edit))
        if pattern and (error := account.logged_error(suspect.services, re.compile(pattern))):
            return _Mention(error, edit)

    if resource.service or suspect.is_release:  # the name of a service occurs in errors of any cause
        return None
    error = account.logged_error(suspect.services, re.compile(re.escape(resource.name)))
    return _Mention(error) if error else None


def _distinctive_words(edit: Edit) -> list[str]:
    """Return the words by which an error can point to an edit: an unusual name of a setting, and a new host name."""
    words = []
    name = edit.setting.rpartition(".")[2].removesuffix(" source")
    if name.isupper() or "-" in name or "_" in name:
        words.append(name)
    if edit.after and "." in edit.after:
        words.append(_AROUND_HOST.sub("", edit.after))
    return [word for word in words if len(word) >= _MIN_NAME_CHARACTERS and word not in (edit.before or "")]
