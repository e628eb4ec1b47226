"""The real API server accepts every change that the checks suggest for the faults of their own tests."""

import shlex
from copy import deepcopy

import pytest

from incident_commander.core.kubernetes import KINDS
from tests.platforms.kubernetes.defects import test_add_ons, test_checks
from tests.platforms.kubernetes.defects.shop import Shop

from .team import until

pytestmark = pytest.mark.loopback

_CHANGES_NOTHING = ("get", "describe", "logs", "edit")
_FOR_VALIDITY = {"PersistentVolume": {"hostPath": {"path": "/data"}}}


def changes():
    """Yield the arguments of each distinct command that changes something, with the objects that it names."""
    seen = set()
    for param in (*test_checks.FAULTS, *test_add_ons.FAULTS):
        shop = Shop()
        param.values[0](shop)
        for command in (each for defect in shop.defects() for each in defect.command.split(" && ")):
            words = shlex.split(command)[1:]
            words = words[2:] if words[0] == "-n" else words
            if words[0] not in _CHANGES_NOTHING and command not in seen:
                seen.add(command)
                named = [each for each in shop.items if _is_named(each, words)]
                yield pytest.param(words, named, id=param.id)


def _is_named(found, words):
    name = found["metadata"]["name"]
    return f"{found['kind'].lower()}/{name}" in words or (found["kind"] == "Node" and name in words)


def create(team, found):
    kind, spec = KINDS[found["kind"]], deepcopy(found.get("spec", {})) | _FOR_VALIDITY.get(found["kind"], {})
    body = {"metadata": {"name": found["metadata"]["name"]}, "spec": spec}
    if found["kind"] == "Deployment":
        spec["replicas"] = 0
    for rule in spec.get("rules", ()):
        for path in rule["http"]["paths"]:
            path["pathType"] = "Prefix"
    if found["kind"] == "HorizontalPodAutoscaler":
        spec["scaleTargetRef"] |= {"kind": "Deployment", "apiVersion": "apps/v1"}
    team.post(team.path(kind.resource), body) if kind.is_namespaced else team.add(kind.resource, body)


@pytest.mark.parametrize(("words", "named"), list(changes()))
def test_a_suggested_change_passes_a_dry_run(stranger, words, named):
    for each in named:
        create(stranger, each)
    if words[:2] == ["rollout", "undo"]:
        name = named[0]["metadata"]["name"]
        until(lambda: stranger.get("replicasets", "")["items"], "the first revision")
        stranger.patch(name=name, spec={"template": {"metadata": {"annotations": {"release": "2"}}}})
        until(lambda: len(stranger.get("replicasets", "")["items"]) == 2, "the second revision")
    # These two commands have no dry run, and the Deployment has no pods.
    options = [] if words[1] in ("restart", "resume") else ["--dry-run=server"]
    assert stranger.plane.kubectl("-n", stranger.namespace, *words, *options)
