"""Checks whether an image pull fails because of the image reference, the credentials or the connection to
the registry.
"""

import re
from collections.abc import Iterator
from dataclasses import replace

from incident_commander.core.kubernetes import Container, PodTemplate
from incident_commander.core.kubernetes.apps import App
from incident_commander.core.kubernetes.failing_pods import FailingPods
from incident_commander.diagnosis.defects.detected import DetectedDefect, build_pod_defect
from incident_commander.diagnosis.defects.explanation import DefectExplanation

from ..kubectl import format_container_patch, format_kubectl, format_object_command, format_workload_command
from ..output import quote_message
from ..view import InspectedCluster

_FAILURES = ("ErrImagePull", "ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull", "RegistryUnavailable")
_LIMITED = re.compile(r"toomanyrequests|429 Too Many|rate limit|QPS exceeded", re.IGNORECASE)
_UNRESOLVED = re.compile(r"no such host|server misbehaving|name resolution|lookup [\w.-]+( on \S+)?:", re.IGNORECASE)
_CERTIFICATE = re.compile(r"x509|tls:|HTTP response to HTTPS client")
_UNREACHABLE = re.compile(r"dial tcp|timeout|deadline exceeded|connection (refused|reset)|unreachable|: 50\d \w|\bEOF")
_DENIED = re.compile(r"authoriz|denied|: 40[13] \w|forbidden|no basic auth|authentication required", re.IGNORECASE)
_PLATFORM = re.compile(r"no match for platform|no matching manifest")
_UNKNOWN = re.compile(r"not found|NotFound|manifest unknown|name unknown|does not exist")
_MISSING_SECRET = re.compile(r"image pull secrets \(([^)]+)\)")


def unavailable_image(cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    """Find containers that are waiting for an image that the kubelet cannot pull."""
    for failing in cluster.failing_pods:
        for container, status in failing.containers:
            waiting = status.state.waiting
            if waiting is not None and waiting.reason in _FAILURES:
                yield _pull_failure(failing, container, state=waiting.reason, message=waiting.message)


def _pull_failure(failing: FailingPods, container: Container, *, state: str, message: str) -> DetectedDefect:
    app, image = failing.app, container.image
    if state == "ImagePullBackOff":  # only the events say why the last attempt failed
        message = next(
            (event.message for event in failing.warnings if f'pull image "{image}"' in event.message), message
        )
    message = message.replace(f' "{image}"', "")
    registry = _registry_of(image)
    title = f"{app.name} cannot pull its image"
    if explanation := _not_attempted(app, container, state):
        defect = _defect(failing, container, title, explanation)
        return replace(defect, pod_values=("image", "pull policy")) if state == "ErrImageNeverPull" else defect
    if explanation := _registry_problem(failing, registry, message):
        defect = _defect(failing, container, f"{app.name} cannot use the registry of its image", explanation)
        return replace(defect, shared=f"registry {registry}", aspect=_images if app.ready_pods else _registries)
    return _defect(failing, container, title, _rejection(failing, registry, state, message))


def _defect(failing: FailingPods, container: Container, title: str, explanation: DefectExplanation) -> DetectedDefect:
    what = f"The image {container.image} of {failing.app.name} cannot be pulled, because {explanation.reason}."
    return build_pod_defect(
        failing,
        fault="image_pull_failure",
        title=title,
        what=what,
        fix=explanation.fix,
        command=explanation.command,
        aspect=_images,
        pod_values=("image",),
        containers=(container.name,),
    )


def _registry_of(image: str) -> str:
    host = image.partition("/")[0]
    is_host = "." in host or ":" in host or host == "localhost"
    return host if "/" in image and is_host else "docker.io"


def _not_attempted(app: App, container: Container, state: str) -> DefectExplanation | None:
    """Explain why the kubelet does not even try to pull an image."""
    if state == "InvalidImageName":
        return DefectExplanation(
            reason="its reference is not a valid image name and tag",
            fix=f"Correct the image reference in {app.name}.",
            command=format_workload_command(app, "edit"),
        )
    if state == "ErrImageNeverPull":
        return DefectExplanation(
            reason="it is not on the node and its pull policy is Never",
            fix="Change the imagePullPolicy so that the image can be pulled.",
            command=format_container_patch(app, container, {"imagePullPolicy": "IfNotPresent"}),
        )
    return None


def _registry_problem(failing: FailingPods, registry: str, message: str) -> DefectExplanation | None:
    """Explain a failure that affects every image in a registry."""
    if _LIMITED.search(message):
        reason = f"the rate limit of the registry {registry} has been reached"
        fix = f"Pull from a mirror, or sign in to {registry} to get a higher limit."
    elif _UNRESOLVED.search(message):
        reason = f"the node cannot resolve the registry {registry} in DNS"
        fix = f"Correct the name of the registry in {failing.app.name}, or repair DNS on the nodes."
    elif _CERTIFICATE.search(message):
        reason = f"the TLS connection to the registry {registry} fails"
        fix = f"Give {registry} a certificate that the nodes trust."
    elif _UNREACHABLE.search(message):
        reason = f"the registry {registry} is unreachable"
        fix = f"Check that {registry} is up, and that no route or firewall rule blocks the nodes from reaching it."
    else:
        return None
    error = message.rpartition('": ')[2]  # what follows the address of the request
    return DefectExplanation(
        reason=f"{reason}: {quote_message(error)}", fix=fix, command=format_object_command(failing.pod, "describe")
    )


def _rejection(failing: FailingPods, registry: str, state: str, message: str) -> DefectExplanation:
    """Explain why a registry that works does not deliver an image."""
    app = failing.app
    correct = f"Correct the image reference in {app.name}"
    if _DENIED.search(message):
        return _explain_denied_pull(failing, registry, message)
    if _PLATFORM.search(message):
        return DefectExplanation(
            reason="it was not built for the node's platform",
            fix=f"{correct}, or build it for that platform.",
            command=format_workload_command(app, "edit"),
        )
    if _UNKNOWN.search(message):
        return DefectExplanation(
            reason="that name and tag were not found in the registry",
            fix=f"{correct}, or push the image.",
            command=format_workload_command(app, "edit"),
        )
    fix = f"Check the image name, the pull secret and the registry of {app.name}."
    return DefectExplanation(
        reason=f"the kubelet reports {quote_message(message or state)}",
        fix=fix,
        command=format_object_command(failing.pod, "describe"),
    )


def _explain_denied_pull(failing: FailingPods, registry: str, message: str) -> DefectExplanation:
    app = failing.app
    denied = f"the registry {registry} denied access"
    if missing := _MISSING_SECRET.search(failing.warning("FailedToRetrieveImagePullSecret")):
        name = missing[1].partition(",")[0]
        create = ("create", "secret", "docker-registry", name, f"--docker-server={registry}")
        command = format_kubectl(app.namespace, *create, "--docker-username=USER", "--docker-password=PASSWORD")
        return DefectExplanation(
            reason=f"{denied} and the pull secret {name} does not exist",
            fix=f"Create the pull secret {name}.",
            command=command,
        )
    if secrets := failing.pod.spec.image_pull_secrets:
        fix = f"Renew the credentials in the pull secret {secrets[0].name}, and check the name of the repository."
        return DefectExplanation(
            reason=f"{denied} to the credentials in the pull secret {secrets[0].name}",
            fix=fix,
            command=format_object_command(failing.pod, "describe"),
        )
    if ".ecr." in registry:
        fix = "Allow the IAM role of the nodes to pull from this ECR repository."
        return DefectExplanation(
            reason=f"{denied} to the node's credentials",
            fix=fix,
            command=format_object_command(failing.pod, "describe"),
        )
    hint = " (it returns the same error if the repository does not exist)" if "not exist" in message else ""
    fix = f"Add a pull secret for {registry} to {app.name}, or correct the name of the repository."
    return DefectExplanation(
        reason=f"{denied}{hint} and the pod has no pull secret", fix=fix, command=format_workload_command(app, "edit")
    )


def _images(pods: PodTemplate) -> object:
    return [(each.image, each.image_pull_policy) for each in pods.spec.every], pods.spec.image_pull_secrets


def _registries(pods: PodTemplate) -> object:
    return [each.image.rpartition("/")[0] for each in pods.spec.every]
