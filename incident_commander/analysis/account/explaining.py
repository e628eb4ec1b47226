"""Completes what a check found with the change that caused it, the fix, the command and the actions that cure it."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from ...domain.account import Resource
from ...domain.base import ServiceName
from ...domain.findings import Cure
from ...domain.telemetry import from_epoch
from ...domain.texts.wording import full_stop
from ..clues import Clue
from ..defects.finding import CERTAIN, POSSIBLE, PROBABLE, PROVEN, Finding, side_note_on_response
from .blame import Blamed
from .placeholders import Placeholders
from .signatures import Signature
from .undoing import Undoing, restoring, undoing
from .view import DETAIL, Account


def finding_of(
    signature: Signature,
    resource: Resource,
    service: ServiceName,
    account: Account,
    *,
    since: float,
    signs: Sequence[Clue] = (),
    blamed: Blamed | None = None,
    certainty: float = PROVEN,
    values: Mapping[str, str] | None = None,
    reason: str = "",
) -> Finding:
    """Return the finding for a defect of a resource.

    Args:
        signs: The observations that show its impact.
        values: The placeholders of the signature's texts, beyond the resource's own settings and status.
        reason: A clause that says why, in place of the description of the change.
    """
    given = {"service": service, **(values or {})}
    names = Placeholders(resource, account, given)
    reason = reason or _reason(blamed, signs)
    what = names.text(signature.what)
    what = full_stop(f"{what}{'; ' if ':' in signature.what else ': '}{reason}" if reason else what)
    is_symptom, certainty = _weighed(signature, blamed, certainty)
    found = Finding(
        None, signature.fault, what, names.text(signature.fix), names.command(signature.command) or names.inspection(),
        from_epoch(since), certainty, name=service, is_symptom=is_symptom, resource=resource, signs=tuple(signs),
        victims=() if resource.service else tuple(account.state.users(resource)),
        cures=_other_cures(signature, resource, given, account),
    )  # fmt: skip
    if blamed:
        found = _with_change(found, blamed, reason)
    if blamed and account.is_response(blamed.change, blamed.resource):
        return as_response(found, account)
    undo = (blamed and undoing(blamed, since, account)) or _switching(signature, resource, found, account)
    return _with_undoing(found, undo, signature) if undo else found


def as_response(found: Finding, account: Account) -> Finding:
    """Return a finding about a response to the incident as a side note."""
    inspection = Placeholders(found.resource, account, {}).inspection() if found.resource else ""
    return side_note_on_response(found, inspection)


def _reason(blamed: Blamed | None, signs: Sequence[Clue]) -> str:
    return blamed.clause if blamed else next((each.what for each in signs if each.signal == "logs"), "")


def _weighed(signature: Signature, blamed: Blamed | None, certainty: float) -> tuple[bool, float]:
    """Return whether another defect may explain a finding, and the finding's certainty."""
    if signature.needs == "change":  # timing is its main evidence
        return True, min(certainty, CERTAIN)
    if not signature.is_symptom:
        return False, certainty
    if blamed is None:
        return True, min(certainty, POSSIBLE if signature.is_vague else PROBABLE)
    return blamed.change.kind == "deploy" and not blamed.edit, certainty


def _other_cures(
    signature: Signature, resource: Resource, values: Mapping[str, str], account: Account
) -> tuple[Cure, ...]:
    """Return the cures that do not undo a change."""
    owners = (*account.state.using(resource), *account.state.referring(resource, "part"))
    own = (each for each in owners if each.service == values["service"] and each.kind != "scalable_target")
    owner = next(own, resource)
    scaled = ".".join(filter(None, (values.get("part"), values.get("setting")))) if resource.kind == "table" else ""
    actions = (name for name in signature.cures if name != "restore_setting")
    return tuple(Cure(action=name, resource=owner.id, setting=scaled) for name in actions)


def _with_change(found: Finding, blamed: Blamed, reason: str) -> Finding:
    made = Clue("changes", full_stop(blamed.clause), DETAIL, blamed.change.at.timestamp())
    signs = found.signs if blamed.clause == reason else (*found.signs, made)
    return replace(found, resource=blamed.resource, change=blamed.change, signs=signs)


def _switching(signature: Signature, resource: Resource, found: Finding, account: Account) -> Undoing | None:
    if not signature.switch or found.certainty < PROBABLE:
        return None
    undo = restoring(resource, *signature.switch, account)
    return replace(undo, instruction=found.fix) if undo else None


def _with_undoing(found: Finding, undo: Undoing, signature: Signature) -> Finding:
    fix = undo.instruction
    if found.fix and not signature.switch:
        fix += f" Alternatively, {found.fix[0].lower()}{found.fix[1:]}"
    own = (undo.cure,) if undo.cure else ()
    is_last = "restore_setting" in signature.cures and not undo.release
    is_release = bool(undo.release) or undo.cure is None
    return replace(
        found,
        fault="bad_deploy" if is_release and found.fault == "service_down" else found.fault,
        fix=fix,
        command=undo.command or found.command,
        rollout=undo.release,
        cures=(*found.cures, *own) if is_last else (*own, *found.cures),
    )
