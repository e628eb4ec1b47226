"""Records what a fix changes on an object that a tool manages, and later decides whether the team's code has it."""

import hashlib
import json
from datetime import datetime

from incident_commander.core.base import Value
from incident_commander.core.fixes.lasting import ChangedValue, LastingChange, compare_with_fix
from incident_commander.core.fixes.plan import Action
from incident_commander.core.kubernetes.revisions import RESTARTED
from incident_commander.core.privacy.secret_patterns import HIDDEN
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.wording import format_as_one_line
from incident_commander.diagnosis.changes.managers import (
    MAX_NAMED_CHANGES,
    REVERTING_TERMS,
    describe_code_change,
    describe_owner_terms,
    find_workload_manager,
)
from incident_commander.fixes.journal import Impossible

from ..changes.values import UNSET
from ..client.client import Kube
from ..client.errors import KubeError
from ..telemetry.rollouts import may_show_value
from .ownership import APPLIERS, AWAITS_HELM, HELM, HELM_MANAGERS, REPLICAS, FieldPath, WholeObject, list_paths
from .reconcilers import Reconciliation, read_reconciliation, select_declared

_BOOKKEEPING = ("f:incident-commander/", "f:deployment.kubernetes.io/", f"f:{RESTARTED}")
"""The beginnings of the annotations that change with a fix, but do not belong in the team's code."""
_CODE_WRITERS = (HELM, "argocd", "kustomize-controller", "Terraform", "HashiCorp")
"""The beginnings of the field managers that apply a team's code."""
_SAME_AS_ROLLBACK = "Helm has applied the same values as the fix, but this may have been a rollback."
_FINGERPRINT_LENGTH = 6  # Enough hexadecimal digits to recognise a value, and too few to identify a secret.


class ManagedChange(Value):
    """What a fix changes on an object that a tool manages. The journal stores it with the goal.

    Attributes:
        terms: What the owner will do with the fix, in sentences.
        before, after: A fingerprint of each field's value, which may be a secret.
        declared: The fields that the code of a GitOps tool was known to set before the fix.
    """

    lasting: LastingChange
    terms: str
    paths: tuple[FieldPath, ...]
    before: dict[str, str]
    after: dict[str, str]
    declared: tuple[FieldPath, ...]


async def build_managed_change(
    kube: Kube, action: Action, item: WholeObject, result: WholeObject
) -> ManagedChange | None:
    """Compare an object with the result of a dry run. Return None if no tool manages it, or no change would last.

    Raises:
        Impossible: The tool would undo the fix before it could be verified. The message says what to change instead.
    """
    owner, paths = find_workload_manager(item), _list_changed_paths(item, result)
    if owner is None or not paths:
        return None
    try:
        found = await read_reconciliation(kube, item, set(paths))
    except KubeError:  # A broken GitOps tool must not block a fix, and the approver reads that it could not be read.
        found = Reconciliation("unreadable")
    values = [ChangedValue(setting=_name(path), before=_show(item, path), after=_show(result, path)) for path in paths]
    if "path" in action.arguments:  # A listed field has no secret, but can be part of a list that is owned as a whole.
        setting, before, after = (str(action.arguments[name]) for name in ("path", "current", "value"))
        values = [ChangedValue(setting=setting, before=before, after=after)]
    lasting = LastingChange(
        owner=owner,
        resource=f"{item.api_kind} {item.path}",
        values=tuple(values),
        repository=format_as_one_line(found.repository) if found else "",
        location=format_as_one_line(found.location) if found else "",
        check=f"kubectl -n {item.namespace} get {item.api_kind.lower()}/{item.name} -o yaml",
    )
    terms = describe_owner_terms(owner, found.terms, found.interval_seconds) if found else describe_owner_terms(owner)
    if found and found.terms in REVERTING_TERMS:
        raise Impossible(f"{terms} {describe_code_change(lasting)}")
    if not item.applier and (added := [_name(path) for path in paths if item.read(path) is None]):
        terms += (
            f" The fix adds {format_shortened_list(added, MAX_NAMED_CHANGES)}, which {owner.tool} does not remove. "
            "If your next release does not set the same fields, remove them by hand, or Kubernetes may reject it."
        )
    return ManagedChange(
        lasting=lasting,
        terms=terms,
        paths=paths,
        before=_fingerprint(item, paths),
        after=_fingerprint(result, paths),
        declared=tuple(select_declared(item, set(paths))),
    )


async def read_standing(
    kube: Kube, item: WholeObject | None, change: ManagedChange, fixed_at: datetime
) -> LastingChange:
    """Return what became of a fix. `item` is None if the object was deleted. Raises KubeError."""
    lasting = change.lasting
    if item is None:
        evidence = f"{lasting.resource} no longer exists."
        return lasting.updated({"standing": "replaced", "evidence": evidence, "needs_person": True})
    now = _fingerprint(item, change.paths)
    standing = "replaced" if _is_newer_release(change, now) else compare_with_fix(change.before, change.after, now)
    if standing == "live_only":
        return await _read_unchanged_fix(kube, item, change, fixed_at)
    evidence, writers = _describe_difference(item, change, now, is_reverted=standing == "overwritten")
    # Values that a person or an autoscaler has set say nothing about the code.
    is_from_code = any(writer.startswith(_CODE_WRITERS) for writer in writers)
    if standing == "replaced" and await _may_be_rollback(kube, item, writers):
        lasting = lasting.updated({"may_be_rollback": True})
    return lasting.updated({"standing": standing, "evidence": evidence, "needs_person": not is_from_code})


async def _read_unchanged_fix(
    kube: Kube, item: WholeObject, change: ManagedChange, fixed_at: datetime
) -> LastingChange:
    """Return whether the code has a fix whose values are still in place."""
    lasting, paths = change.lasting, set(change.paths)
    found = await read_reconciliation(kube, item, paths)
    if found is None or "helm.toolkit.fluxcd.io/name" in item.metadata.labels:
        is_in_code = _is_in_chart(item, {path for path in paths if item.read(path) is not None})
        if is_in_code and await _may_be_rollback(kube, item, {item.applier}):
            return lasting.updated({"evidence": _SAME_AS_ROLLBACK, "needs_person": True})
        if item.applier == HELM:  # Its next apply will prove nothing either.
            is_in_code = None
    elif found.compares_all and select_declared(item, paths).union(change.declared) == paths:
        is_in_code = found.matched_at is not None and found.matched_at > fixed_at
    else:
        is_in_code = None
    if not is_in_code:
        return lasting.updated({"needs_person": is_in_code is None})
    evidence = f"What {lasting.owner.tool} last deployed has the same values as the fix."
    return lasting.updated({"standing": "in_code", "evidence": evidence})


async def _may_be_rollback(kube: Kube, item: WholeObject, writers: set[str]) -> bool:
    """Return whether these field managers may have restored an earlier Helm release. Raises KubeError.

    A rollback applies a stored manifest exactly as an upgrade applies a new one. Only the release's Secret tells them
    apart, and Secrets are never read. Flux also reports it in the status of its HelmRelease.
    """
    if writers.isdisjoint(HELM_MANAGERS):
        return False
    if HELM in writers:
        return True
    found = await read_reconciliation(kube, item, set())
    return found is None or not found.is_ready


def _is_newer_release(change: ManagedChange, now: dict[str, str]) -> bool:
    """Return whether a release has replaced the images of a fix or, if it changed none, the checksums of its settings.

    Such a release may rightly keep the faulty one's other fields.
    """
    checksums = [_name(path) for path in change.paths if path[-1].startswith("f:checksum/")]
    names = [_name(path) for path in change.paths if path[-1] == "f:image"] or checksums
    states = ({name: state[name] for name in names} for state in (change.before, change.after, now))
    return compare_with_fix(*states) == "replaced"


def _is_in_chart(item: WholeObject, set_paths: set[FieldPath]) -> bool | None:
    """Return whether a server-side apply since the fix has set these fields, or None if only a person can tell.

    Helm 3's three-way merge keeps a value that the chart does not set, and leaves no record of what the chart sets.
    """
    by_helm = item.list_applied(*HELM_MANAGERS)
    if AWAITS_HELM in item.metadata.annotations:
        return False if any(path[-1] == f"f:{AWAITS_HELM}" for path in by_helm) else None
    # Without that annotation, nothing shows a later apply after a fix that has only removed fields.
    has_trace = bool(by_helm or set_paths)
    return True if has_trace and set_paths <= by_helm else None


def _describe_difference(
    item: WholeObject, change: ManagedChange, now: dict[str, str], *, is_reverted: bool
) -> tuple[str, set[str]]:
    """Describe one field that no longer has the value of the fix, and return the managers that have set it."""
    changed = [path for path in change.paths if now[_name(path)] != change.after[_name(path)]]
    reverted = [path for path in changed if now[_name(path)] == change.before[_name(path)]]
    path = reverted[0] if is_reverted else changed[0]
    writers = {entry.manager for entry in item.entries if path in list_paths(entry.fields_v1)}
    writers -= set(APPLIERS) if AWAITS_HELM in item.metadata.annotations else set()  # They were only given the field.
    # The value tells one newer release from the next, so that each is judged by the alerts that follow it.
    state = (
        "has its value from before the fix again"
        if is_reverted
        else f"has changed again since the fix, to {_show(item, path)}"
    )
    author = f" It was set by {format_as_one_line(min(writers))}." if writers else ""
    return f"The field {_name(path)} {state}.{author}", writers


def _list_changed_paths(item: WholeObject, result: WholeObject) -> tuple[FieldPath, ...]:
    """Return the fields whose values differ, with the images first. The name of a list's item is no field."""
    owned = {path for entry in (*item.entries, *result.entries) for path in list_paths(entry.fields_v1)}
    owned.add(REPLICAS)  # Scaling records no owner if the field had none.
    containing = {path[:length] for path in owned for length in range(len(path))}
    leaves = (path for path in owned - containing if not path[-1].startswith((".", *_BOOKKEEPING)))
    settings = (path for path in leaves if not (path[-1] == "f:name" and path[-2].startswith("k:")))
    changed = (path for path in settings if item.read(path) != result.read(path))
    return tuple(sorted(changed, key=lambda path: (path[-1] != "f:image", path)))


def _fingerprint(item: WholeObject, paths: tuple[FieldPath, ...]) -> dict[str, str]:
    texts = {_name(path): json.dumps(item.read(path), sort_keys=True) for path in paths}
    return {name: hashlib.sha256(text.encode()).hexdigest()[:_FINGERPRINT_LENGTH] for name, text in texts.items()}


def _name(path: FieldPath) -> str:
    """Write a path as in `spec.template.spec.containers[app].image`."""
    return format_as_one_line("".join(f"[{_label(key)}]" if key[0] == "k" else f".{_label(key)}" for key in path)[1:])


def _label(key: str) -> str:
    return ",".join(map(str, json.loads(key[2:]).values())) if key.startswith("k:") else key[2:]


def _show(item: WholeObject, path: FieldPath) -> str:
    if (value := item.read(path)) is None:
        return UNSET
    text = value if isinstance(value, str) else json.dumps(value)
    labels = tuple(map(_label, path[:-1] if path[-1] == "f:value" else path))  # A variable's name can suggest a secret.
    return format_as_one_line(text) if may_show_value(labels, text) else HIDDEN
