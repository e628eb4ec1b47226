"""Reads what an object of Argo CD or Flux says about a fix: whether it would be undone, and whether Git has it."""

import json
import re
from contextlib import suppress
from datetime import datetime, timedelta
from fnmatch import fnmatchcase
from typing import Any, NamedTuple

from pydantic import AliasPath, Field

from incident_commander.core.kubernetes import Object
from incident_commander.diagnosis.changes.managers import OwnerTerms, find_gitops_owner
from incident_commander.fixes.verification.timing import GUARD_SECONDS

from ..changes.fields import FIELD_MANAGER, LAST_APPLIED
from ..client.client import Kube
from ..telemetry.gitops import CREDENTIALS, fetch_gitops_object
from .ownership import FLUX_MANAGERS, REPLICAS, FieldPath, WholeObject, list_paths, read_field

_FLUX_EXEMPTION = re.compile(
    r"(?i)\w+\.toolkit\.fluxcd\.io/((reconcile|driftDetection)=disabled|ssa=(ignore|ifnotpresent))"
)
_READY = {"type": "Ready", "status": "True"}
_SECONDS_PER_UNIT = {"h": 3600, "m": 60, "s": 1, "ms": 0.001}


class Reconciliation(NamedTuple):
    """What a GitOps tool does with the fields that a fix changes.

    Attributes:
        compares_all: Whether the tool would show a difference in any of these fields that its code sets.
        matched_at: When its last comparison began, if that left no difference between the object and the code.
        is_ready: Whether Flux reports that it has deployed its code. It does not after it has rolled a release back.
    """

    terms: OwnerTerms
    repository: str = ""
    location: str = ""
    interval_seconds: float = 0.0
    compares_all: bool = False
    matched_at: datetime | None = None
    is_ready: bool = False


class _Reconciler(Object):
    """An Application, a Kustomization or a HelmRelease. The API server has validated it against its definition."""

    spec: dict[str, Any] = Field(default_factory=dict)
    status: dict[str, Any] = Field(default_factory=dict)
    automated: dict[str, Any] = Field({}, validation_alias=AliasPath("spec", "syncPolicy", "automated"))


async def read_reconciliation(kube: Kube, item: WholeObject, paths: set[FieldPath]) -> Reconciliation | None:
    """Return what Argo CD or Flux does with some fields of an object, or None if neither manages it.

    Raises:
        KubeError: The tool's object cannot be read now. It is no error if it is absent, or if RBAC denies it.
    """
    if (gitops := find_gitops_owner(item)) is None:
        return None
    if (reconciler := await fetch_gitops_object(kube, _Reconciler, gitops.kind, gitops.name)) is None:
        return Reconciliation("unreadable")
    return (_read_argo if gitops.tool == "Argo CD" else _read_flux)(reconciler, item, paths)


def select_declared(item: WholeObject, paths: set[FieldPath]) -> set[FieldPath]:
    """Return the fields that a GitOps tool's code is known to set."""
    declared = item.list_applied("argocd-controller", *FLUX_MANAGERS)
    # Without server-side apply, Flux's Helm controller also owns the default of the replicas.
    updates = (entry.fields_v1 for entry in item.entries if entry.manager == "helm-controller")
    declared |= {path for fields in updates for path in list_paths(fields)} - {REPLICAS}
    with suppress(ValueError):  # Anyone who may edit the object can write anything there.
        last_applied = json.loads(item.metadata.annotations.get(LAST_APPLIED, "{}"))
        declared |= {path for path in paths if read_field(last_applied, path) is not None}
    return declared & paths


def _read_argo(application: _Reconciler, item: WholeObject, paths: set[FieldPath]) -> Reconciliation:
    spec, status = application.spec, application.status
    compared = _select_compared(spec.get("ignoreDifferences", []), item, paths)
    terms: OwnerTerms = "no_self_healing"
    if application.metadata.annotations.get("argocd.argoproj.io/skip-reconcile", "").lower() == "true":
        terms = "suspended"
    elif application.automated.get("selfHeal") and application.automated.get("enabled", True):
        # Argo CD does not heal while a sync is running, or after one has failed.
        is_active = status.get("operationState", {}).get("phase", "Succeeded") == "Succeeded"
        terms = "self_heals" if is_active and select_declared(item, compared) else "may_self_heal"
    synced = {"kind": item.api_kind, "namespace": item.namespace, "name": item.name, "status": "Synced"}
    is_synced = "reconciledAt" in status and any(synced.items() <= own.items() for own in status.get("resources", []))
    in_git = [source for source in spec.get("sources") or [spec.get("source", {})] if not source.get("chart")]
    source = in_git[0] if len(in_git) == 1 else {}
    return Reconciliation(
        terms,
        repository=CREDENTIALS.sub("", source.get("repoURL", "")),
        location=f"folder {source['path']}" if source.get("path") else "",
        # Teams often ignore the replicas for all Applications, in a ConfigMap that cannot be read.
        compares_all=compared == paths and REPLICAS not in paths,
        matched_at=datetime.fromisoformat(status["reconciledAt"]) if is_synced else None,
    )


def _read_flux(flux: _Reconciler, item: WholeObject, paths: set[FieldPath]) -> Reconciliation:
    spec, source, drift = flux.spec, flux.spec.get("sourceRef"), flux.spec.get("driftDetection", {})
    marks = (f"{key}={value}" for key, value in (item.metadata.labels | item.metadata.annotations).items())
    is_exempt = any(map(_FLUX_EXEMPTION.fullmatch, marks))
    compared = set() if is_exempt else _select_compared(spec.get("ignore") or drift.get("ignore", []), item, paths)
    interval_seconds = _parse_go_duration(spec.get("interval", ""))
    # Flux gets the fields that a fix adds if it applies on the server, and then removes them.
    removes_added = item.applier in FLUX_MANAGERS and any(item.read(path) is None for path in compared)
    terms: OwnerTerms = "reconciles_at_once" if 0 < interval_seconds <= GUARD_SECONDS else "reconciles_later"
    if spec.get("suspend"):
        terms = "suspended"
    elif source is None and drift.get("mode") != "enabled":  # Only a Kustomization has a source.
        terms = "no_drift_detection"
    elif not (removes_added or select_declared(item, compared)):
        terms = "may_reconcile"
    latest: dict[str, str] = next(iter(flux.status.get("history", [])), {})
    matched_at = None
    if latest.get("lastReconciledStatus") == "ReconciliationSucceeded":
        # Its start counts, because a reconciliation of the bad release succeeds when a fix lets its health checks pass.
        duration = timedelta(seconds=_parse_go_duration(latest["lastReconciledDuration"]))
        matched_at = datetime.fromisoformat(latest["lastReconciled"]) - duration
    return Reconciliation(
        terms,
        location=f"folder {spec.get('path', './')} of {source['kind']} {source['name']}" if source else "",
        interval_seconds=interval_seconds,
        compares_all=compared == paths and "lastReconciled" in latest,
        matched_at=matched_at,
        is_ready=any(_READY.items() <= condition.items() for condition in flux.status.get("conditions", [])),
    )


def _select_compared(rules: list[dict[str, Any]], item: WholeObject, paths: set[FieldPath]) -> set[FieldPath]:
    """Return the fields that no ignore rule can cover.

    A rule about one item of a list counts for the whole list, and a rule of Flux counts whatever its target is.
    """
    starts: list[str] = []
    for rule in rules:
        if fnmatchcase(item.api_kind, rule.get("kind", "*")) and rule.get("name", "") in ("", item.name):
            places = (place for key in ("paths", "jsonPointers", "jqPathExpressions") for place in rule.get(key, []))
            starts += (re.split(r"^\w|/\d|\.\.|[^\w./]", place)[0].replace("/", ".") for place in places)
            starts += [""] if FIELD_MANAGER in rule.get("managedFieldsManagers", []) else []
    return {path for path in paths if not "".join(f".{key[2:]}" for key in path).startswith(tuple(starts))}


def _parse_go_duration(text: str) -> float:
    """Return the seconds of a duration such as `1m30s`. Parts below a millisecond are left out."""
    return sum(float(n) * _SECONDS_PER_UNIT[unit] for n, unit in re.findall(r"(\d+(?:\.\d+)?)(ms|h|m|s)", text))
