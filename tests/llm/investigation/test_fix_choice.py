"""After its conclusion, a model chooses one of the listed actions or none, and must cite a measured fact for it."""

import pytest

from incident_commander.core.fixes.plan import Action, Plan
from incident_commander.core.fixes.possible_fixes import MeasuredFact, PossibleFix, PossibleFixes
from incident_commander.core.llm.requests import Asked
from incident_commander.llm.chat import ANSWER, ToolUse
from incident_commander.llm.investigation.fix_choice import NO_EVIDENCE
from incident_commander.llm.investigation.investigator import Investigator
from incident_commander.web.views.terminal.model_report import build_model_report, format_model_report
from tests.fixes.agents.shop import DATABASE

from ..incident import OVERVIEW, TELEMETRY_TOOLS
from ..scripted import ScriptedChat, answer, choosing, citing

DOWN = MeasuredFact(service=DATABASE, text="The instance of anna@example.com stopped.")
SLOW = MeasuredFact(service=DATABASE, text="Its latency rose.")
CONCLUDE = citing("spindle wedged", "service_down")


def possible(name, *support):
    action = Action(name=name, target=DATABASE)
    plan = Plan(action=action, addresses="service_down", undo=None, reversible=False, checks=(), rationale="Ours.")
    return PossibleFix(action=action, plan=plan, cause=0, description=f"Do a {name}.", support=support)


RESTART, FAILOVER = possible("restart", DOWN), possible("failover")
POSSIBLE = PossibleFixes(fixes=(FAILOVER, RESTART), facts=(SLOW, DOWN))


async def investigated(script, listed=POSSIBLE):
    async def list_fixes(faults):
        if isinstance(listed, Exception):
            raise listed
        return listed

    chat = ScriptedChat(script)
    done = await Investigator(chat).investigate(Asked("diagnosis"), OVERVIEW, TELEMETRY_TOOLS, list_fixes=list_fixes)
    return done, chat


async def test_a_choice_with_evidence_becomes_the_fix_and_is_reported():
    done, chat = await investigated(choosing(CONCLUDE, "restart"))
    assert (done.fix.plan, done.fix.withheld, done.fix.reason) == (RESTART.plan, "", "It ends the fault.")
    assert [each.line for each in done.fix.evidence] == ["core-db: The instance of [EMAIL_1] stopped."]
    assert done.suggestions[0].actions == (RESTART.action,)
    assert "spindle wedged" in chat.sent[-1].text, "it is the same conversation"
    assert "anna@example.com" not in chat.sent[-1].text
    report = build_model_report(done, "live")
    dumped = report.model_dump(mode="json")
    assert dumped["fix"] == done.fix.model_dump(mode="json")
    assert [each["name"] for each in dumped["possible_fixes"]] == ["failover", "restart"]
    assert "Fix proposed by the model: Restart core-db." in format_model_report(report)


@pytest.mark.parametrize(("action", "fact"), [("restart", "latency"), ("failover", "stopped")])
async def test_a_choice_without_evidence_is_returned_once_and_then_withheld(action, fact):
    done, _ = await investigated(choosing(CONCLUDE, action, fact))
    assert (done.fix.plan.action.name, done.fix.withheld, done.fix.evidence) == (action, NO_EVIDENCE, ())
    assert len(done.rejected) == 1
    assert "but not proposed" in format_model_report(build_model_report(done, "live"))


@pytest.mark.parametrize(("second", "expected"), [("restart", RESTART.plan), ("nothing", None)])
async def test_a_returned_choice_can_be_corrected(second, expected):
    def script(sent):
        return choosing(CONCLUDE, second if NO_EVIDENCE in sent.text else "failover")(sent)

    done, _ = await investigated(script)
    assert (done.fix and done.fix.plan) == expected
    assert not (done.fix and done.fix.withheld)


def unlisted(sent):
    choice = {"evidence": ["F2"], "reason": "The log says so.", "action": "block_sources"}
    return ToolUse(name=ANSWER, input=choice) if sent.lines("possible actions") else CONCLUDE(sent)


@pytest.mark.parametrize(
    ("script", "listed"), [(choosing(CONCLUDE, "nothing"), POSSIBLE), (unlisted, POSSIBLE), (CONCLUDE, OSError())]
)
async def test_the_conclusion_stands_without_a_fix(script, listed):
    done, _ = await investigated(script, listed)
    assert (done.fix, done.suggestions[0].service) == (None, DATABASE)
    assert done.ended == "The model reached a conclusion."


def doubting(sent):
    return answer("cause", *(line for line in sent.lines("errors") if "spindle" in line), confidence="low")


@pytest.mark.parametrize(("script", "listed"), [(doubting, POSSIBLE), (CONCLUDE, PossibleFixes())])
async def test_there_is_no_second_question_after_a_doubtful_conclusion_or_without_a_possible_action(script, listed):
    done, chat = await investigated(script, listed)
    assert (len(chat.sent), done.possible_fixes, done.suggestions[0].actions) == (1, (), ())
