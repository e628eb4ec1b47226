"""From a bad Helm release, through the engine's fix, to what the team's next release makes of the follow-up."""

import pytest

from incident_commander.core.fixes.followed import FollowedFix
from incident_commander.incidents.lasting import following
from incident_commander.incidents.postmortem.action_items import list_fix_items
from incident_commander.incidents.stage_context import load_record
from tests.incidents.serving import first

from .helm_release import HelmRelease
from .team import IMAGE, container, long
from .test_incident import outage

pytestmark = pytest.mark.loopback


@pytest.mark.parametrize(("shipped", "state"), [("1.0", "live_only"), long("panic", "overwritten")])
async def test_the_next_helm_upgrade_decides_the_state(helm: HelmRelease, monkeypatch, shipped, state) -> None:
    monkeypatch.setattr(following, "LOOK_SECONDS", 0.5)
    helm.ship_fault()
    async with outage(helm.team) as found:
        record = await found.handled()
        assert record.incident.status == "resolved"

        async def wait_for_fix(*, unless: FollowedFix | None = None):
            async def look():
                items = list_fix_items(await load_record(found.serving.database, record.incident.id))
                return [item.fix for item in items if item.fix != unless] or None

            return await first(found.serving, look)

        (fix,) = await wait_for_fix()
        assert (fix.state, f'fixed value:  "{IMAGE}:1.0"' in fix.brief) == ("live_only", True)
        helm.deploy(container(shipped))
        (deployed,) = await wait_for_fix(unless=fix)
        assert (deployed.state, "Confirm it" in deployed.summary) == (state, state == "live_only")
