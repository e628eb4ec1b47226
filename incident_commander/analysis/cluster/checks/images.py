"""Checks whether an image pull fails because of the image reference, the credentials or the connection to
the registry.
"""

import re
from collections.abc import Iterator
from dataclasses import replace

from ....domain.cluster import Container, Template
from ...defects.finding import Finding, of_pods
from ..kubectl import change, kubectl, on, patch_container
from ..output import quote
from ..troubles import Trouble
from ..view import Cluster

_FAILURES = ("ErrImagePull", "ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull", "RegistryUnavailable")
_LIMITED = re.compile(r"toomanyrequests|429 Too Many|rate limit|QPS exceeded", re.IGNORECASE)
_UNRESOLVED = re.compile(r"no such host|server misbehaving|name resolution|lookup [\w.-]+( on \S+)?:", re.IGNORECASE)
_CERTIFICATE = re.compile(r"x509|tls:|HTTP response to HTTPS client")
_UNREACHABLE = re.compile(r"dial tcp|timeout|deadline exceeded|connection (refused|reset)|unreachable|: 50\d \w|\bEOF")
_DENIED = re.compile(r"authoriz|denied|: 40[13] \w|forbidden|no basic auth|authentication required", re.IGNORECASE)
_PLATFORM = re.compile(r"no match for platform|no matching manifest")
_UNKNOWN = re.compile(r"not found|NotFound|manifest unknown|name unknown|does not exist")
_MISSING_SECRET = re.compile(r"image pull secrets \(([^)]+)\)")


def unavailable_image(cluster: Cluster) -> Iterator[Finding]:
    """Find containers that are waiting for an image that the kubelet cannot pull."""
    for trouble in cluster.troubles:
        for container, status in trouble.containers:
            if (waiting := status.state.waiting) is not None and waiting.reason in _FAILURES:
                attempts = (e.message for e in trouble.warnings if f'pull image "{container.image}"' in e.message)
                said = waiting.message if waiting.reason != "ImagePullBackOff" else next(attempts, waiting.message)
                yield _explained(trouble, container, waiting.reason, said)


def _explained(trouble: Trouble, container: Container, state: str, said: str) -> Finding:
    app, image = trouble.app, container.image
    first = image.partition("/")[0]
    registry = first if "/" in image and ("." in first or ":" in first or first == "localhost") else "docker.io"
    correct, edit = f"Correct the image reference in {app.name}", change(app, "edit")
    said = said.replace(f' "{image}"', "")

    def finding(reason: str, fix: str, command: str) -> Finding:
        what = f"The image {image} of {app.name} cannot be pulled, because {reason}."
        return of_pods(trouble, "image_pull_failure", what, fix, command, _images)

    def of_registry(reason: str, fix: str) -> Finding:
        error = said.rpartition('": ')[2]  # what follows the address of the request
        found = finding(f"{reason}: {quote(error)}", fix, on(trouble.pod, "describe"))
        return replace(found, shared=f"registry {registry}", aspect=_images if app.counts[1] else _registries)

    if state == "InvalidImageName":
        return finding("its reference is not a valid image name and tag", f"{correct}.", edit)
    if state == "ErrImageNeverPull":
        command = patch_container(app, container, {"imagePullPolicy": "IfNotPresent"})
        return finding(
            "it is not on the node and its pull policy is Never",
            "Change the imagePullPolicy so that the image can be pulled.",
            command,
        )
    if _LIMITED.search(said):
        fix = f"Pull from a mirror, or sign in to {registry} to get a higher limit."
        return of_registry(f"the rate limit of the registry {registry} has been reached", fix)
    if _UNRESOLVED.search(said):
        fix = f"Correct the name of the registry in {app.name}, or repair DNS on the nodes."
        return of_registry(f"the node cannot resolve the registry {registry} in DNS", fix)
    if _CERTIFICATE.search(said):
        fix = f"Give {registry} a certificate that the nodes trust."
        return of_registry(f"the TLS connection to the registry {registry} fails", fix)
    if _UNREACHABLE.search(said):
        fix = f"Check that {registry} is up, and that no route or firewall rule blocks the nodes from reaching it."
        return of_registry(f"the registry {registry} is unreachable", fix)
    if _DENIED.search(said):
        return finding(*_denied(trouble, registry, said))
    if _PLATFORM.search(said):
        return finding("it was not built for the node's platform", f"{correct}, or build it for that platform.", edit)
    if _UNKNOWN.search(said):
        return finding("that name and tag were not found in the registry", f"{correct}, or push the image.", edit)
    fix = f"Check the image name, the pull secret and the registry of {app.name}."
    return finding(f"the kubelet reports {quote(said or state)}", fix, on(trouble.pod, "describe"))


def _denied(trouble: Trouble, registry: str, said: str) -> tuple[str, str, str]:
    app, secrets = trouble.app, [each.name for each in trouble.pod.spec.image_pull_secrets]
    denied = f"the registry {registry} denied access"
    if missing := _MISSING_SECRET.search(trouble.warning("FailedToRetrieveImagePullSecret")):
        name = missing[1].partition(",")[0]
        create = ("create", "secret", "docker-registry", name, f"--docker-server={registry}")
        command = kubectl(app.namespace, *create, "--docker-username=USER", "--docker-password=PASSWORD")
        return f"{denied} and the pull secret {name} does not exist", f"Create the pull secret {name}.", command
    if secrets:
        fix = f"Renew the credentials in the pull secret {secrets[0]}, and check the name of the repository."
        return f"{denied} to the credentials in the pull secret {secrets[0]}", fix, on(trouble.pod, "describe")
    if ".ecr." in registry:
        fix = "Allow the IAM role of the nodes to pull from this ECR repository."
        return f"{denied} to the node's credentials", fix, on(trouble.pod, "describe")
    hint = " (it returns the same error if the repository does not exist)" if "not exist" in said else ""
    fix = f"Add a pull secret for {registry} to {app.name}, or correct the name of the repository."
    return f"{denied}{hint} and the pod has no pull secret", fix, change(app, "edit")


def _images(pods: Template) -> object:
    return [(each.image, each.image_pull_policy) for each in pods.spec.every], pods.spec.image_pull_secrets


def _registries(pods: Template) -> object:
    return [each.image.rpartition("/")[0] for each in pods.spec.every]
