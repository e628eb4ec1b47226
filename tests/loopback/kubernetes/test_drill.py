"""A drill makes a server-side dry run on a real API server, which RBAC decides."""

import pytest

from tests.loopback.receiver import receiving
from tests.web.setup.drilling import POLICY, drilling, failure_of

from .team import Team

pytestmark = [pytest.mark.loopback, pytest.mark.full]


@pytest.mark.parametrize("may_patch", [True, False])
@pytest.mark.parametrize("fix", ["restart", "rollback"])
async def test_a_drill_proves_rbac_and_leaves_the_workload_alone(stranger: Team, fix: str, may_patch: bool) -> None:
    stranger.grant(**({} if may_patch else {"act_in": [], "live": []}))
    stranger.deploy()
    before = stranger.get()
    with receiving() as receiver:
        async with drilling(
            stranger.folder, receiver, POLICY.replace("restart", fix), kubernetes_file=stranger.file()
        ) as site:
            drill = await site.run()
    assert (drill.get_link("system").state, drill.has_passed) == ("passed", may_patch)
    if not may_patch:
        link, reason = failure_of(drill)
        assert (link, "patch" in reason) == ("permission", True)
    after = stranger.get()
    assert (after["spec"], after["metadata"]["generation"]) == (before["spec"], before["metadata"]["generation"])
