"""What the team's next deployment with real Helm 4 does after a fix, and what the executor then reads."""

import re
from datetime import UTC, datetime

import pytest

from incident_commander.core.aws.account import ManagedBy
from incident_commander.core.fixes.lasting import ChangedValue
from incident_commander.core.telemetry import Observations

from .helm_release import HelmRelease
from .team import CATALOGUE, IMAGE, SECRET, Team, container, long
from .test_acting import CORDON, MEMORY, RESTART, ROLLBACK, SCALE, acting, writes
from .test_changing import APP, change
from .test_reading import hour

pytestmark = pytest.mark.loopback


def with_memory(limit: str, tag: str = "1.0") -> dict:
    return container(tag) | {"resources": {"limits": {"memory": limit}}}


def read_app(team: Team) -> dict:
    """The container, with only the fields that the chart sets."""
    (app,) = team.get()["spec"]["template"]["spec"]["containers"]
    return {key: app[key] for key in container()}


@pytest.mark.parametrize(
    ("shipped", "standing", "evidence"),
    [
        ("1.0", "live_only", "Helm has applied the same values as the fix"),
        ("panic", "overwritten", "image has its value from before the fix again. It was set by helm."),
        long("1.1", "replaced", f"image has changed again since the fix, to {IMAGE}:1.1. It was set by helm."),
    ],
)
async def test_the_next_upgrade_succeeds_and_decides_what_becomes_of_a_rollback(
    helm: HelmRelease, shipped: str, standing: str, evidence: str
) -> None:
    helm.ship_fault()
    async with acting(helm.team) as executor:
        seen = Observations(hour(), datetime.now(UTC))
        (images,) = (await executor.complete_plan(CATALOGUE.build_plan(ROLLBACK, "It crashes."), seen)).warnings
        assert re.search(rf"replaces .*{IMAGE}:panic.* with .*{IMAGE}:1.0", images)
        assert (await executor.execute(ROLLBACK, "k")).applied
        helm.team.ready()
        fixed = await executor.read_lasting_change("k")
        helm.deploy(container(shipped))
        deployed = await executor.read_lasting_change("k")
    assert (fixed.standing, fixed.needs_person, fixed.evidence) == ("live_only", True, "")
    assert fixed.owner == ManagedBy(tool="Helm", through="release shop")
    assert fixed.values == (ChangedValue(setting=f"{APP}.image", before=f"{IMAGE}:panic", after=f"{IMAGE}:1.0"),)
    assert f"{IMAGE}:{shipped}" in helm.team.plane.kubectl(*fixed.check.split()[1:])
    assert (deployed.standing, deployed.needs_person) == (standing, standing == "live_only")
    assert evidence in deployed.evidence


async def test_a_helm_rollback_does_not_show_that_the_chart_has_the_fix(helm: HelmRelease) -> None:
    helm.ship_fault()
    async with acting(helm.team) as executor:
        await executor.execute(ROLLBACK, "k")
        helm.run("rollback", "shop")
        same = await executor.read_lasting_change("k")
        helm.deploy(container("1.1"))
        helm.deploy(container("panic"))
        helm.run("rollback", "shop")
        other = await executor.read_lasting_change("k")
    assert (same.standing, same.needs_person) == ("live_only", True)
    assert (other.standing, other.may_be_rollback) == ("replaced", True)


async def test_a_newer_image_replaces_a_rollback_even_if_it_keeps_a_variable_of_the_bad_one(helm: HelmRelease) -> None:
    helm.ship_fault(container("panic", NEW_FEATURE="true"))
    async with acting(helm.team) as executor:
        await executor.execute(ROLLBACK, "k")
        helm.deploy(container("1.1", NEW_FEATURE="true"))
        deployed = await executor.read_lasting_change("k")
    assert (deployed.standing, deployed.needs_person) == ("replaced", False)
    assert f"image has changed again since the fix, to {IMAGE}:1.1." in deployed.evidence


async def test_a_new_checksum_replaces_a_rollback_that_changed_no_image(helm: HelmRelease) -> None:
    helm.deploy(container(), checksum="good")
    helm.team.ready()
    helm.deploy(with_memory("512Mi"), checksum="bad")
    async with acting(helm.team) as executor:
        await executor.execute(ROLLBACK, "k")
        helm.deploy(with_memory("512Mi"), checksum="corrected")
        deployed = await executor.read_lasting_change("k")
    assert (deployed.standing, deployed.needs_person) == ("replaced", False)


async def test_helm_rolls_back_completely_after_our_undo_and_no_secret_is_shown(helm: HelmRelease) -> None:
    team = helm.team
    helm.ship_fault(container("panic", STRIPE="another-secret-value", WORKERS="8"))
    async with acting(team) as executor:
        await executor.execute(ROLLBACK, "k")
        team.ready()
        assert (await executor.execute(CATALOGUE.undo(ROLLBACK), "k/undo")).applied
        undone = await executor.read_lasting_change("k")
    assert [(value.setting.removeprefix(APP), value.before, value.after) for value in undone.values[1:]] == [
        (".env[STRIPE].value", "[hidden]", "[hidden]"),
        (".env[WORKERS].value", "8", "unset"),
    ]
    assert undone.standing == "overwritten"
    assert "helm" not in undone.evidence
    stored = b"".join(file.read_bytes() for file in team.folder.glob("app.db*"))
    assert SECRET.encode() not in stored
    assert b"another-secret-value" not in stored
    helm.run("rollback", "shop", "1")
    assert read_app(team) == container()


@pytest.mark.full
@pytest.mark.parametrize("is_undone", [False, True], ids=["kept", "undone"])
@pytest.mark.parametrize("name", ["raise_memory", "scale_out", "change_object", "restart"])
async def test_no_fix_and_no_undo_makes_an_upgrade_or_a_rollback_conflict(stranger: Team, name, is_undone) -> None:
    keys = {"actions": [name, "rollback"], "live": [name]}
    stranger.grant(**keys)
    helm = HelmRelease(stranger)
    helm.deploy(container())
    stranger.ready()
    field = change(stranger, "Deployment", f"{APP}.resources.limits.memory", "256Mi", "512Mi")
    action = next(action for action in (MEMORY, SCALE, RESTART, field) if action.name == name)
    async with acting(stranger, **keys) as executor:
        assert (await executor.execute(action, "k")).applied
        if is_undone and (undo := CATALOGUE.undo(action)):
            assert (await executor.execute(undo, "k/undo")).applied
    helm.deploy(with_memory("300Mi", "1.1"), replicas=5)
    assert (read_app(stranger), stranger.get()["spec"]["replicas"]) == (with_memory("300Mi", "1.1"), 5)
    helm.run("rollback", "shop", "1")
    assert (read_app(stranger), stranger.get()["spec"]["replicas"]) == (container(), 2)


async def test_replicas_that_the_chart_does_not_set_survive_but_are_not_in_the_code(helm: HelmRelease) -> None:
    helm.deploy(container(), replicas=None)
    async with acting(helm.team) as executor:
        await executor.execute(SCALE, "k")
        helm.deploy(container("1.1"), replicas=None)
        survived = await executor.read_lasting_change("k")
        assert (survived.standing, survived.needs_person) == ("live_only", True)
        assert survived.values == (ChangedValue(setting="spec.replicas", before="1", after="2"),)
        helm.deploy(container("1.1"), replicas=2)
        assert survived.evidence == ""
        assert "Helm has applied the same values" in (await executor.read_lasting_change("k")).evidence


@pytest.mark.full
async def test_a_limit_that_was_set_by_hand_is_not_given_to_helm_which_would_remove_it(helm: HelmRelease) -> None:
    team, unlimited = helm.team, container() | {"resources": {}}
    helm.deploy(unlimited)
    team.plane.kubectl("-n", team.namespace, "set", "resources", "deployment/checkout", "--limits=memory=256Mi")
    async with acting(team) as executor:
        await executor.execute(MEMORY, "k")
        helm.deploy(unlimited)
        survived = await executor.read_lasting_change("k")
    assert read_app(team) == with_memory("384Mi")
    assert (survived.standing, survived.needs_person) == ("live_only", True)


@pytest.mark.full
async def test_only_a_person_can_confirm_a_fix_after_a_three_way_merge_as_in_helm_3(helm: HelmRelease) -> None:
    helm.ship_fault(None, "--server-side=false")
    async with acting(helm.team) as executor:
        await executor.execute(ROLLBACK, "k")
        helm.deploy(container(), "--server-side=false")
        merged = await executor.read_lasting_change("k")
        assert (merged.standing, merged.needs_person) == ("live_only", True)
        helm.deploy(container("panic"), "--server-side=false")
        assert (await executor.read_lasting_change("k")).standing == "overwritten"


@pytest.mark.full
async def test_a_fix_stands_if_its_fields_cannot_be_given_back_and_the_stated_remedy_works(helm: HelmRelease) -> None:
    helm.ship_fault()
    accepted = []

    def fail_after_the_fix(request: str, forward) -> tuple[int, bytes]:
        if writes(request) and accepted:
            return 500, b"{}"
        status, body = forward()
        accepted.extend([request] if writes(request) and status == 200 else [])
        return status, body

    with helm.team.disturbed(fail_after_the_fix):
        async with acting(helm.team) as executor:
            assert (await executor.execute(ROLLBACK, "k")).applied
            assert (await executor.read_lasting_change("k")).needs_person
    with pytest.raises(AssertionError, match='conflict with "incident-commander"'):
        helm.deploy(container("1.1"))
    helm.deploy(container("1.1"), "--force-conflicts")
    assert read_app(helm.team) == container("1.1")


async def test_a_restart_a_cordon_and_a_fix_of_an_unmanaged_object_need_no_change_in_code(helm: HelmRelease) -> None:
    team = helm.team
    helm.deploy(container())
    team.ready()
    team.deploy(name="cart")
    team.cleanup.callback(team.plane.kubectl, "uncordon", "node-a")
    async with acting(team) as executor:
        for action in (RESTART, CATALOGUE.action("raise_memory", "cart"), CORDON):
            assert (await executor.execute(action, action.name)).applied
            assert await executor.read_lasting_change(action.name) is None
    restarted = team.get()["spec"]["template"]
    helm.deploy(container())
    assert team.get()["spec"]["template"] == restarted


async def test_a_value_that_a_person_sets_afterwards_is_not_taken_for_the_code(helm: HelmRelease) -> None:
    helm.ship_fault()
    async with acting(helm.team) as executor:
        await executor.execute(ROLLBACK, "k")
        helm.team.plane.kubectl("-n", helm.team.namespace, "set", "image", "deployment/checkout", f"app={IMAGE}:1.1")
        change = await executor.read_lasting_change("k")
    assert (change.standing, change.needs_person) == ("replaced", True)
