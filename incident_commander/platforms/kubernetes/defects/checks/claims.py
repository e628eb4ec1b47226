"""Checks why a PersistentVolumeClaim keeps a pod from being scheduled."""

import re
from collections.abc import Iterator
from datetime import timedelta

from incident_commander.core.kubernetes import (
    PersistentVolume,
    PersistentVolumeClaim,
    PodTemplate,
    StorageClass,
    parse_kubernetes_quantity,
)
from incident_commander.core.kubernetes.failing_pods import FailingPods
from incident_commander.core.texts.wording import join_with_and
from incident_commander.diagnosis.defects.detected import DetectedDefect, build_pod_defect
from incident_commander.diagnosis.defects.explanation import DefectExplanation

from ..kubectl import format_kubectl, format_object_command, format_patch_command
from ..output import quote_message
from ..quotas import describe_quota_usage, find_full_quota
from ..view import InspectedCluster

_MAX_PROVISIONING_TIME = timedelta(seconds=60)
"""How long it may take to create and attach a volume."""
_USUAL_CLAIM_BYTES = 8 * 2**30
"""The size assumed for a claim that was never created. It is the default of most Helm charts."""
_NO_PROVISIONER = "kubernetes.io/no-provisioner"
_NO_CLAIM = re.compile(r'persistentvolumeclaim "([^"]+)" not found')


def find_claim_defect(failing: FailingPods, name: str, cluster: InspectedCluster) -> DetectedDefect | None:
    """Return the defect of a claim that an unscheduled pod uses, or None if the claim is not the problem."""
    app = failing.app
    rejection = failing.pod.status.condition("PodScheduled", "False")
    message = rejection.message if rejection else ""
    claim = cluster.find(PersistentVolumeClaim, app.namespace, name)
    if claim is None:
        is_missing = cluster.lacks(PersistentVolumeClaim, app.namespace, name) or name in _NO_CLAIM.findall(message)
        return _missing(failing, name, cluster) if is_missing else None
    explanation = _problem(claim, message, cluster)
    if explanation is None:
        return None
    what = f"{app.name} cannot start, because its PersistentVolumeClaim {name} {explanation.reason}."
    return build_pod_defect(
        failing,
        fault="volume_failure",
        title=f"{app.name} cannot start because its volume claim has no usable volume",
        what=what,
        fix=explanation.fix,
        command=explanation.command,
        aspect=get_volume_aspect,
        about=claim,
    )


def _problem(claim: PersistentVolumeClaim, message: str, cluster: InspectedCluster) -> DefectExplanation | None:
    if claim.metadata.deletion_timestamp or claim.status.phase == "Lost":
        reason = "is being deleted" if claim.metadata.deletion_timestamp else "has lost its volume"
        return DefectExplanation(
            reason=reason,
            fix=f"Recreate the claim {claim.name}, and restore its data.",
            command=format_object_command(claim, "describe"),
        )
    return _unbound(claim, message, cluster) if claim.status.phase == "Pending" else None


def _missing(failing: FailingPods, name: str, cluster: InspectedCluster) -> DetectedDefect:
    app = failing.app
    what = f"{app.name} cannot start, because its PersistentVolumeClaim {name} does not exist"
    sizes = (_size(each) for each in cluster.inside(PersistentVolume, "") if each.status.phase == "Available")
    full = find_full_quota(cluster, app.namespace, "persistentvolumeclaims") or find_full_quota(
        cluster, app.namespace, "requests.storage", more=max((_USUAL_CLAIM_BYTES, *sizes))
    )
    if full:
        fix = (
            f"Raise the limit on {full.resource} in ResourceQuota {full.quota.name}, and then create the claim {name}."
        )
        what += f" and there is little or no storage quota left for it: {describe_quota_usage(*full)}."
        return build_pod_defect(
            failing,
            fault="quota_exhaustion",
            title=f"a storage quota blocks the volume claim of {app.name}",
            what=what,
            fix=fix,
            command=format_object_command(full.quota, "edit"),
            aspect=get_volume_aspect,
            about=full.quota,
        )
    fix = f"Create the claim {name}, or correct its name in {app.name}."
    return build_pod_defect(
        failing,
        fault="volume_failure",
        title=f"{app.name} cannot start because its volume claim does not exist",
        what=f"{what}.",
        fix=fix,
        command=format_kubectl(app.namespace, "get", "pvc"),
        aspect=get_volume_aspect,
    )


def _unbound(claim: PersistentVolumeClaim, message: str, cluster: InspectedCluster) -> DefectExplanation | None:
    """Explain why a claim is unbound, or return None if it is only waiting. `message` is the scheduler's."""
    class_name = claim.spec.storage_class_name or ""
    storage_class = cluster.find(StorageClass, "", class_name)
    volumes = cluster.inside(PersistentVolume, "")
    error = next((event.message for event in cluster.events(claim) if event.reason == "ProvisioningFailed"), "")
    lacks_class = (
        class_name and not storage_class and (cluster.lacks(StorageClass, "", class_name) or "not found" in error)
    )
    if lacks_class and all(volume.spec.storage_class_name != class_name for volume in volumes):
        return DefectExplanation(
            reason=f"asks for the storage class {class_name}, which does not exist",
            fix=f"Recreate the claim {claim.name} with an existing storage class, or create the storage class "
            f"{class_name}.",
            command=format_kubectl("", "get", "storageclass"),
        )
    if error and not lacks_class:
        fix = f"Fix the error that prevents the storage class {class_name} from provisioning volumes."
        return DefectExplanation(
            reason=f"could not be provisioned: {quote_message(error)}",
            fix=fix,
            command=format_object_command(claim, "describe"),
        )
    if storage_class and _waits_for_pod(storage_class, message):
        return None
    if storage_class and storage_class.provisioner != _NO_PROVISIONER and not claim.spec.volume_name:
        return _slow_provisioner(claim, storage_class, cluster)
    return _nearest(claim, volumes)


def _waits_for_pod(storage_class: StorageClass, message: str) -> bool:
    """Return whether a claim is bound only after its pod is scheduled, and the pod is rejected for another reason."""
    has_other_reason = message.startswith("0/") and "persistent volumes to bind" not in message
    return storage_class.volume_binding_mode != "Immediate" and has_other_reason


def _slow_provisioner(
    claim: PersistentVolumeClaim, storage_class: StorageClass, cluster: InspectedCluster
) -> DefectExplanation | None:
    if cluster.now - claim.created < _MAX_PROVISIONING_TIME:
        return None
    driver = storage_class.provisioner
    reason = f"is still waiting for the provisioner {driver} of storage class {storage_class.name} to create a volume"
    return DefectExplanation(
        reason=reason,
        fix=f"Check that the driver {driver} is installed and running.",
        command=format_kubectl("", "get", "csidrivers"),
    )


def _nearest(claim: PersistentVolumeClaim, volumes: list[PersistentVolume]) -> DefectExplanation | None:
    """Explain why a claim cannot bind to the volume that matches it best."""
    name = claim.spec.volume_name
    compared = [(each, [*_mismatches(claim, each)]) for each in volumes if name in ("", each.name)]
    if not compared:
        reason = f"asks for PersistentVolume {name}, which does not exist" if name else "matches no PersistentVolume"
        fix = f"Create a volume for the claim {claim.name}, or give the claim a storage class that provisions one."
        return DefectExplanation(
            reason=f"is not bound: it {reason}", fix=fix, command=format_object_command(claim, "describe")
        )
    volume, reasons = min(compared, key=lambda pair: (len(pair[1]), pair[0].status.phase != "Available", pair[0].name))
    if not reasons:
        return None
    reason = f"cannot be bound to PersistentVolume {volume.name}: {join_with_and(reasons)}"
    if volume.status.phase == "Released" and len(reasons) == 1:
        fix = f"If the claim {claim.name} should reuse the data on {volume.name}, remove the volume's old claimRef."
        return DefectExplanation(
            reason=reason, fix=fix, command=format_patch_command(volume, {"spec": {"claimRef": None}})
        )
    fix = f"Create a volume that matches the claim {claim.name}, or recreate the claim to match {volume.name}."
    return DefectExplanation(reason=reason, fix=fix, command=format_object_command(volume, "describe"))


def _mismatches(claim: PersistentVolumeClaim, volume: PersistentVolume) -> Iterator[str]:
    requested, offered = claim.spec, volume.spec
    holder = offered.claim_ref
    if holder and volume.status.phase == "Released":
        yield f"the volume was released, but is still reserved for the deleted claim {holder.name}"
    elif holder and (holder.namespace, holder.name) != (claim.namespace, claim.name):
        yield f"the volume is already bound to the claim {holder.name}"
    if (requested.storage_class_name or "") != offered.storage_class_name:
        classes = [name or "none" for name in (requested.storage_class_name, offered.storage_class_name)]
        yield f"the storage class of the claim is {classes[0]}, but that of the volume is {classes[1]}"
    if parse_kubernetes_quantity(size := requested.resources.requests.get("storage", "")) > _size(volume):
        yield f"the claim asks for {size}, but the capacity of the volume is {offered.capacity.get('storage', '0')}"
    if modes := [mode for mode in requested.access_modes if mode not in offered.access_modes]:
        yield f"the claim needs the access mode {modes[0]}, but the volume offers {join_with_and(offered.access_modes)}"
    if requested.selector and not requested.selector.matches(volume.metadata.labels):
        yield f"the selector {requested.selector} of the claim does not match the labels of the volume"
    if requested.volume_mode != offered.volume_mode:
        yield f"the claim needs the volume mode {requested.volume_mode}, but the volume has {offered.volume_mode}"


def _size(volume: PersistentVolume) -> float:
    return parse_kubernetes_quantity(volume.spec.capacity.get("storage", ""))


def get_volume_aspect(pods: PodTemplate) -> object:
    """Return the aspect of a pod template that the defects of its volumes depend on."""
    return pods.spec.volumes
