"""A drill assumes the acting role on the emulator. IAM's verdict is scripted, because the emulator simulates none."""

import pytest

from tests.loopback.receiver import receiving
from tests.web.setup.drilling import drilling, failure_of

from .cases import ACCOUNT, ecs, function
from .client import REGION
from .protocol import Refusal
from .test_connecting import CONNECTOR, ROLE, context_of, save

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


@pytest.mark.parametrize(("fix", "verb"), [("restore_setting", "Restore"), ("change_resource", "Change")])
async def test_a_tagged_function_is_enough_for_a_drill(world, tmp_path, fix, verb):
    functions, name, decision = function(world), world.name, "allowed"
    before = functions.get_function_configuration(FunctionName=name)
    functions.tag_resource(Resource=before["FunctionArn"], Tags={"fix": name})

    def simulate(asked):
        assert (asked["PolicySourceArn"][-4:], asked["ResourceArns"]) == ("-Act", [before["FunctionArn"]])
        return {"EvaluationResults": [{"EvalActionName": asked["ActionNames"][0], "EvalDecision": decision}]}

    world.front.serve("iam", {"SimulatePrincipalPolicy": simulate})
    tested = await CONNECTOR.test(context_of(), {"role": ROLE, "tag": f"fix={name}", "act": "on"})
    resources = tmp_path / "resources.toml"
    resources.write_text(f'live = ["{fix}"]\n{save(tested.change).texts["resources"]}')
    policy = f'name = "test"\n[fixes."AWS {ACCOUNT} {REGION}".{name}]\n{fix} = "ask"\n'
    with receiving() as receiver:
        async with drilling(tmp_path, receiver, policy, resources_file=resources) as site:
            async with site.commander.database.write() as unit:
                await tested.change.also(unit)
            drill = await site.run()
            assert (drill.has_passed, drill.get_link("permission").state) == (True, "passed"), drill.links
            assert drill.get_link("system").detail.endswith("-Act.")
            assert f"{verb} a setting of {name}" in site.pages()[0]["message"]
            decision = "implicitDeny"
            link, reason = failure_of(await site.run())
            assert (link, "lambda:UpdateFunctionConfiguration" in reason) == ("permission", True)
    assert functions.get_function_configuration(FunctionName=name)["Timeout"] == before["Timeout"]
