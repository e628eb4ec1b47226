"""A drill assumes the acting role on the emulator. IAM's verdict is scripted, because the emulator simulates none."""

import pytest

from tests.loopback.receiver import receiving
from tests.web.setup.drilling import drilling

from .cases import ACCOUNT, ecs
from .client import REGION
from .protocol import Refusal

pytestmark = [pytest.mark.loopback, pytest.mark.full]
ROLES = f"arn:aws:iam::{ACCOUNT}:role"


async def test_a_drill_claims_only_what_iam_says_and_changes_nothing(world, tmp_path):
    _, look = ecs(world)
    before, decision = look(), ""

    def simulate(asked):
        assert (asked["PolicySourceArn"], asked["ActionNames"]) == (f"{ROLES}/fixer", ["ecs:UpdateService"])
        if not decision:
            raise Refusal("AccessDenied", "not authorized to perform: iam:SimulatePrincipalPolicy", 403)
        return {"EvaluationResults": [{"EvalActionName": "ecs:UpdateService", "EvalDecision": decision}]}

    world.front.serve("iam", {"SimulatePrincipalPolicy": simulate})
    (tmp_path / "resources.toml").write_text(
        f'live = ["restart"]\n[accounts.shop]\nid = "{ACCOUNT}"\nregion = "{REGION}"\nread = false\n'
        f'role = "{ROLES}/reader"\nacting_role = "{ROLES}/fixer"\n[[resources]]\nservice = "checkout"\n'
        f'type = "ecs_service"\ncluster = "{world.name}"\nname = "checkout"\nmax_count = 16\n'
    )
    with receiving() as receiver:
        async with drilling(tmp_path, receiver, resources_file=tmp_path / "resources.toml") as site:
            for decision, state, words in (  # noqa: B007  # `simulate` reads it
                ("allowed", "passed", "simulator allows"),
                ("implicitDeny", "failed", "IAM does not allow ecs:UpdateService"),
                ("", "untested", "was not verified"),
            ):
                drill = await site.run()
                assert drill.get_link("system").detail == f"The server assumed the role {ROLES}/fixer."
                assert (drill.get_link("permission").state, drill.has_passed) == (state, state != "failed")
                assert words in drill.get_link("permission").detail
    assert look() == before
