"""Checks volumes for missing or unbound claims, failed mounts and wrong file permissions."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import datetime, timedelta

from ....domain.cluster import Claim, Container, PersistentVolume, PodSpec, StorageClass, Template, quantity
from ....domain.texts.wording import listed
from ...defects.finding import PROBABLE, Finding, of_pods
from ..apps import App
from ..kubectl import change, kubectl, on, patch, patch_pods
from ..output import line_with, quote, quote_line, recent_output
from ..quotas import full_quota, usage
from ..troubles import Trouble
from ..view import Cluster
from .runtime import MISSING_SOURCE, lacks_any_memory

_PROVISIONING = timedelta(seconds=60)
"""How long it may take to create and attach a volume."""
_USUAL_CLAIM_BYTES = 8 * 2**30
"""The size assumed for a claim that was never created. It is the default of most Helm charts."""
_STILL = timedelta(minutes=2)
"""A running container is assumed to still lack write permission if it logged a denied write within this time."""
_FILES = re.compile(r"file|dir|open|writ|sav", re.IGNORECASE)
_STATIC = "kubernetes.io/no-provisioner"
_NO_CLAIM = re.compile(r'persistentvolumeclaim "([^"]+)" not found')
_DENIED = re.compile(r"permission denied|read-only file system|operation not permitted|\bEACCES\b|\bEROFS\b", re.I)


def unusable_volume(cluster: Cluster) -> Iterator[Finding]:
    """Find pods that are waiting for a volume, or that fail because they cannot write to it."""
    for trouble in cluster.troubles:
        if not trouble.pod.spec.node_name:
            yield from (found for name in trouble.pod.spec.claims if (found := _claim(trouble, name, cluster)))
        elif trouble.is_creating:
            yield from () if lacks_any_memory(trouble) else _mount(trouble, cluster)
        else:
            states = (each for status in trouble.pod.statuses for each in (status.state.waiting, status.ended) if each)
            said = next((each.message for each in states if _DENIED.search(each.message)), "")
            line = said or line_with(_DENIED, recent_output(trouble, cluster))
            failing = [container for container, status in trouble.containers if status.ended or not status.ready]
            if line and (found := _permissions(trouble.app, trouble.pod.spec, failing, line, trouble.since)):
                yield replace(found, explains=(trouble,))
    troubled = {trouble.app for trouble in cluster.troubles}
    for app in cluster.apps:
        spec = app.template.spec
        if spec.claims and app.counts[1] and app not in troubled:
            denied = [each for each in cluster.output(app, cluster.now - _STILL) if _DENIED.search(each.message)]
            line = line_with(_DENIED, denied)
            if _FILES.search(line) and (found := _permissions(app, spec, spec.containers, line, denied[-1].at)):
                yield replace(found, certainty=PROBABLE)


def _claim(trouble: Trouble, name: str, cluster: Cluster) -> Finding | None:
    app, rejected = trouble.app, trouble.pod.status.condition("PodScheduled", "False")
    said = rejected.message if rejected else ""
    claim = cluster.find(Claim, app.namespace, name)
    if claim is None:
        is_missing = cluster.lacks(Claim, app.namespace, name) or name in _NO_CLAIM.findall(said)
        return _missing(trouble, name, cluster) if is_missing else None
    if claim.metadata.deletion_timestamp or claim.status.phase == "Lost":
        reason = "is being deleted" if claim.metadata.deletion_timestamp else "has lost its volume"
        fix, command = f"Recreate the claim {name}, and restore its data.", on(claim, "describe")
    elif claim.status.phase == "Pending" and (unbound := _unbound(claim, said, cluster)):
        reason, fix, command = unbound
    else:
        return None
    what = f"{app.name} cannot start, because its PersistentVolumeClaim {name} {reason}."
    return of_pods(trouble, "volume_failure", what, fix, command, _volumes, about=claim)


def _missing(trouble: Trouble, name: str, cluster: Cluster) -> Finding:
    app = trouble.app
    what = f"{app.name} cannot start, because its PersistentVolumeClaim {name} does not exist"
    sizes = (_size(each) for each in cluster.inside(PersistentVolume, "") if each.status.phase == "Available")
    full = full_quota(cluster, app.namespace, "persistentvolumeclaims") or full_quota(
        cluster, app.namespace, "requests.storage", more=max((_USUAL_CLAIM_BYTES, *sizes))
    )
    if full:
        fix = f"Raise the limit on {full[1]} in ResourceQuota {full[0].name}, and then create the claim {name}."
        what += f" and there is little or no storage quota left for it: {usage(*full)}."
        return of_pods(trouble, "quota_exhaustion", what, fix, on(full[0], "edit"), _volumes, about=full[0])
    fix = f"Create the claim {name}, or correct its name in {app.name}."
    return of_pods(trouble, "volume_failure", f"{what}.", fix, kubectl(app.namespace, "get", "pvc"), _volumes)


def _unbound(claim: Claim, said: str, cluster: Cluster) -> tuple[str, str, str] | None:
    """Return the reason that a claim is unbound, a suggested fix, and the command that applies the fix.

    Return None if the claim is only waiting for its pod to be scheduled.
    """
    wanted = claim.spec.storage_class_name or ""
    storage_class, volumes = cluster.find(StorageClass, "", wanted), cluster.inside(PersistentVolume, "")
    failure = next((e.message for e in cluster.events(claim) if e.reason == "ProvisioningFailed"), "")
    is_unknown = wanted and not storage_class and (cluster.lacks(StorageClass, "", wanted) or "not found" in failure)
    if is_unknown and all(each.spec.storage_class_name != wanted for each in volumes):
        fix = f"Recreate the claim {claim.name} with an existing storage class, or create the storage class {wanted}."
        return f"asks for the storage class {wanted}, which does not exist", fix, kubectl("", "get", "storageclass")
    if failure and not is_unknown:
        fix = f"Fix the error that prevents the storage class {wanted} from provisioning volumes."
        return f"could not be provisioned: {quote(failure)}", fix, on(claim, "describe")
    waits_for_pod = storage_class and storage_class.volume_binding_mode != "Immediate"
    if waits_for_pod and said.startswith("0/") and "persistent volumes to bind" not in said:
        return None
    if storage_class and storage_class.provisioner != _STATIC and not claim.spec.volume_name:
        if cluster.now - claim.created < _PROVISIONING:
            return None
        driver = storage_class.provisioner
        reason = f"is still waiting for the provisioner {driver} of storage class {wanted} to create a volume"
        return reason, f"Check that the driver {driver} is installed and running.", kubectl("", "get", "csidrivers")
    return _nearest(claim, volumes)


def _nearest(claim: Claim, volumes: list[PersistentVolume]) -> tuple[str, str, str] | None:
    """Explain why a claim cannot bind to the volume that matches it best."""
    named = claim.spec.volume_name
    compared = [(each, [*_mismatches(claim, each)]) for each in volumes if named in ("", each.name)]
    if not compared:
        reason = f"asks for PersistentVolume {named}, which does not exist" if named else "matches no PersistentVolume"
        fix = f"Create a volume for the claim {claim.name}, or give the claim a storage class that provisions one."
        return f"is not bound: it {reason}", fix, on(claim, "describe")
    volume, reasons = min(compared, key=lambda pair: (len(pair[1]), pair[0].status.phase != "Available", pair[0].name))
    if not reasons:
        return None
    reason = f"cannot be bound to PersistentVolume {volume.name}: {listed(reasons)}"
    if volume.status.phase == "Released" and len(reasons) == 1:
        fix = f"If the claim {claim.name} should reuse the data on {volume.name}, remove the volume's old claimRef."
        return reason, fix, patch(volume, {"spec": {"claimRef": None}})
    fix = f"Create a volume that matches the claim {claim.name}, or recreate the claim to match {volume.name}."
    return reason, fix, on(volume, "describe")


def _mismatches(claim: Claim, volume: PersistentVolume) -> Iterator[str]:
    asked, offered = claim.spec, volume.spec
    holder = offered.claim_ref
    if holder and volume.status.phase == "Released":
        yield f"the volume was released, but is still reserved for the deleted claim {holder.name}"
    elif holder and (holder.namespace, holder.name) != (claim.namespace, claim.name):
        yield f"the volume is already bound to the claim {holder.name}"
    if (asked.storage_class_name or "") != offered.storage_class_name:
        classes = [name or "none" for name in (asked.storage_class_name, offered.storage_class_name)]
        yield f"the storage class of the claim is {classes[0]}, but that of the volume is {classes[1]}"
    if quantity(size := asked.resources.requests.get("storage", "")) > _size(volume):
        yield f"the claim asks for {size}, but the capacity of the volume is {offered.capacity.get('storage', '0')}"
    if modes := [mode for mode in asked.access_modes if mode not in offered.access_modes]:
        yield f"the claim needs the access mode {modes[0]}, but the volume offers {listed(offered.access_modes)}"
    if asked.selector and not asked.selector.matches(volume.metadata.labels):
        yield f"the selector {asked.selector} of the claim does not match the labels of the volume"
    if asked.volume_mode != offered.volume_mode:
        yield f"the claim needs the volume mode {asked.volume_mode}, but the volume has {offered.volume_mode}"


def _mount(trouble: Trouble, cluster: Cluster) -> Iterator[Finding]:
    app = trouble.app
    said = trouble.warning("FailedAttachVolume") or trouble.warning("FailedMount", "FailedMapVolume")
    if not said or MISSING_SOURCE.search(said) or cluster.now - trouble.since < _PROVISIONING / 2:
        return
    if "Multi-Attach" in said:
        what = f"{app.name} cannot start, because its volume is still attached to another node: {quote(said)}."
        fix = f"Stop the pod that holds the volume, and use the Recreate strategy or a single replica for {app.name}."
        command = kubectl("", "get", "volumeattachments")
    elif "failed to sync" in said:  # the kubelet's cache was not filled yet; this clears by itself
        return
    else:
        what = f"{app.name} cannot start, because a volume cannot be mounted: {quote(said)}."
        fix, command = f"Fix the volume of {app.name} that is named in the mount error.", on(trouble.pod, "describe")
    yield of_pods(trouble, "volume_failure", what, fix, command, _volumes)


def _permissions(
    app: App, spec: PodSpec, containers: Sequence[Container], line: str, since: datetime
) -> Finding | None:
    """Report the volume mount that caused a permission error.

    The mount is taken from the log line. If the line mentions no mount, the mount of a persistent volume is reported.
    """
    lasting = {each.name for each in spec.volumes if each.persistent_volume_claim or each.host_path}
    for container in containers:
        mounts = [each for each in container.volume_mounts if each.mount_path in line or each.name in lasting]
        if not mounts:
            continue
        mount = max(mounts, key=lambda each: (each.mount_path in line, len(each.mount_path)))
        users = (container.security_context.run_as_user, spec.security_context.run_as_user)
        user = next((each for each in users if each is not None), None)
        name = "" if container.name == app.name else f"{container.name} "
        what = f"The container {name}of {app.name} cannot use the volume mounted at {mount.mount_path}, because"
        fix = f"Set an fsGroup for {app.name}, or change the owner of the volume {mount.name} to the container's user."
        command = change(app, "edit")
        if mount.read_only or "read-only" in line.lower():
            what, fix = f"{what} the mount is read-only", f"Mount the volume {mount.name} of {app.name} as writable."
        else:
            what += f" user {user} lacks permission" if user else " it lacks permission"
            if user and spec.security_context.fs_group is None and spec.claims:
                command = patch_pods(app, {"securityContext": {"fsGroup": user}})
        return Finding(app, "volume_failure", f"{what}: {quote_line(line)}.", fix, command, since, aspect=_access)
    return None


def _size(volume: PersistentVolume) -> float:
    return quantity(volume.spec.capacity.get("storage", ""))


def _volumes(pods: Template) -> object:
    return pods.spec.volumes


def _access(pods: Template) -> object:
    containers = [(each.image, each.security_context, each.volume_mounts) for each in pods.spec.every]
    return pods.spec.security_context, pods.spec.volumes, containers
