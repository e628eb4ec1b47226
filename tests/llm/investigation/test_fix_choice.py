"""After its conclusion, a model chooses one of the listed actions or none, and must cite a measured fact for it."""

from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from incident_commander.core.fixes.arguments import ChoiceArgument, NumberArgument
from incident_commander.core.fixes.plan import Action, Plan
from incident_commander.core.fixes.possible_fixes import FixRefused, MeasuredFact, PossibleFix, PossibleFixes
from incident_commander.core.llm.investigation import ALL_FIXES_DECLINED
from incident_commander.core.llm.proposals import find_proposal
from incident_commander.core.llm.requests import Asked
from incident_commander.core.texts.proposal_texts import FIX_WITHDRAWN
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


RESTART, FAILOVER = possible("restart", DOWN), possible("failover", SLOW)
POSSIBLE = PossibleFixes(fixes=(FAILOVER, RESTART), facts=(SLOW, DOWN))
PARAMETERS = {
    "factor": NumberArgument(type="number", minimum=1.25, maximum=4, default=2, describe="the factor"),
    "volume": ChoiceArgument(type="choice", choices=("data", "a=b, c&d"), describe="the volume"),
}
GROW = possible("scale_out", SLOW).updated({"parameters": PARAMETERS, "key": "0" * 64})
WITH_GROW = POSSIBLE.updated({"fixes": (*POSSIBLE.fixes, GROW)})


def with_values(values):
    if values["factor"] == 4:
        raise FixRefused("the admin allows at most 3 for anna@example.com")
    action = GROW.action.updated({"arguments": values})
    return PossibleFixes(fixes=(GROW.updated({"action": action, "plan": GROW.plan.updated({"action": action})}),))


def answering(*choices):
    """Concludes, and then gives these answers to the question about the fix."""
    remaining = iter(choices)

    def script(sent):
        if not sent.lines("possible actions"):
            return CONCLUDE(sent)
        usual = {"evidence": ["F1", "F2"], "reason": "It ends the fault."}
        return ToolUse(name=ANSWER, input=usual | next(remaining, {"action": "none"}))

    return script


async def investigated(script, listed=POSSIBLE, check_fix=None):
    async def list_fixes(faults, chosen=None):
        if isinstance(listed, Exception):
            raise listed
        return with_values(chosen[GROW.key]) if chosen else listed

    chat = ScriptedChat(script)
    done = await Investigator(chat).investigate(
        Asked("diagnosis"), OVERVIEW, TELEMETRY_TOOLS, list_fixes=list_fixes, check_fix=check_fix
    )
    return done, chat


async def test_a_choice_with_evidence_becomes_the_fix_and_is_reported():
    done, chat = await investigated(choosing(CONCLUDE, "restart"))
    assert (done.fix.plan, done.fix.withheld, done.fix.reason) == (RESTART.plan, "", "It ends the fault.")
    assert [each.line for each in done.fix.evidence] == ["core-db: The instance of [EMAIL_1] stopped."]
    assert done.suggestions[0].actions == (FAILOVER.action, RESTART.action)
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
        return choosing(CONCLUDE, second if NO_EVIDENCE in sent.text else "failover", "stopped")(sent)

    done, _ = await investigated(script)
    assert (done.fix and done.fix.plan) == expected
    assert not (done.fix and done.fix.withheld)


@pytest.mark.parametrize("allowed", [(), (FAILOVER,)])
async def test_a_blocked_fix_that_the_model_chooses_is_never_proposed_and_names_its_setting(allowed):
    blocked = RESTART.updated({"blocked_by": "Add restart to `live`."})
    done, _ = await investigated(
        choosing(CONCLUDE, "restart"), POSSIBLE.updated({"fixes": allowed, "blocked": (blocked,)})
    )
    assert (find_proposal(done), RESTART.action in (*done.possible_fixes, *done.suggestions[0].actions)) == (
        None,
        False,
    )
    report = build_model_report(done, "live")
    assert report.fix.withheld == "The configuration does not allow this fix yet. Add restart to `live`."
    assert "Add restart to `live`." in " ".join(format_model_report(report).split())


def unlisted(sent):
    choice = {"evidence": ["F2"], "reason": "The log says so.", "action": "block_sources"}
    return ToolUse(name=ANSWER, input=choice) if sent.lines("possible actions") else CONCLUDE(sent)


@pytest.mark.parametrize(
    ("script", "listed"), [(choosing(CONCLUDE, "nothing"), POSSIBLE), (unlisted, POSSIBLE), (CONCLUDE, OSError())]
)
async def test_the_conclusion_stands_without_a_fix(script, listed):
    done, _ = await investigated(script, listed)
    assert (done.fix, done.suggestions[0].service) == (None, DATABASE)
    assert done.ended.removesuffix(f" {ALL_FIXES_DECLINED}") == "The model reached a conclusion."


@pytest.mark.parametrize(
    ("script", "is_declined"),
    [
        (answering(), True),
        (answering({"action": "A1"}), False),
        (answering({"action": "A2", "evidence": []}), False),
        (unlisted, False),
    ],
    ids=["none", "another fix", "none after a rejected choice", "no valid answer"],
)
async def test_fixes_are_declined_only_if_the_model_wanted_none_of_them(script, is_declined):
    done, _ = await investigated(script)
    assert (RESTART.action in done.declined_fixes) is is_declined


def doubting(sent):
    return answer("cause", *(line for line in sent.lines("errors") if "spindle" in line), confidence="low")


@pytest.mark.parametrize(("script", "listed"), [(doubting, POSSIBLE), (CONCLUDE, PossibleFixes())])
async def test_there_is_no_second_question_after_a_doubtful_conclusion_or_without_a_possible_action(script, listed):
    done, chat = await investigated(script, listed)
    assert (len(chat.sent), done.possible_fixes, done.suggestions[0].actions) == (1, (), ())


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        (["A3.factor=2.75", "A3.volume=data"], {"factor": 2.75, "volume": "data"}),
        ("factor = 2.75, volume='Data'", {"factor": 2.75, "volume": "data"}),
        ({"A3": {"factor": 2.75, "volume": "a=b, c&amp;d"}}, {"factor": 2.75, "volume": "a=b, c&d"}),
        (["volume: data", "A1.factor=3"], {"factor": 2, "volume": "data"}),
    ],
)
async def test_a_model_gives_values_in_any_usual_form(values, expected):
    reason = f"It makes the volume {expected['factor']} times as large."
    done, chat = await investigated(answering({"action": "A3", "values": values, "reason": reason}), WITH_GROW)
    assert (done.fix.plan.action.arguments, done.rejected) == (expected, ())
    assert "A3.factor is a number from 1.25 to 4 (default 2): the factor" in chat.sent[-1].lines("possible actions")


@pytest.mark.parametrize(
    ("values", "told"),
    [
        (["factor=9", "volume=data"], "a number from 1.25 to 4"),
        (["factor=nan", "volume=data"], "a number from 1.25 to 4"),
        (["volume=/etc; rm -rf /"], "one of data"),
        ([], "A3.volume=VALUE"),
        (["factor=4", "volume=data"], "The admin allows at most 3 for [EMAIL_1]"),
    ],
)
async def test_refused_values_go_back_to_the_model(values, told):
    script = answering({"action": "A3", "values": values}, {"action": "A3", "values": ["volume=data"]})
    done, _ = await investigated(script, WITH_GROW)
    assert (told in done.rejected[0].title, done.fix.plan.action.arguments["factor"]) == (True, 2)


@pytest.mark.parametrize(
    ("second", "name", "withheld"),
    [("none", "restart", f"{FIX_WITHDRAWN} The host refused."), ("A2", "restart", ""), ("A3", "scale_out", "")],
)
async def test_a_fix_that_would_be_refused_goes_back_to_the_model(second, name, withheld):
    async def check_fix(plan):
        return "The host refused." if plan.action.name == "restart" else ""

    script = answering({"action": "A2"}, {"action": second, "values": ["volume=data"]})
    done, chat = await investigated(script, WITH_GROW, check_fix)
    assert "The host refused." in chat.sent[-1].text
    assert (done.fix.plan.action.name, done.fix.withheld) == (name, withheld)


@pytest.mark.parametrize(
    "choice", [{"action": "A3", "then": ["A2"]}, {"action": "A3, then A2"}, {"action": ["A3", "A2"]}]
)
async def test_a_fix_can_have_several_steps(choice):
    done, _ = await investigated(answering({**choice, "values": ["volume=data"]}), WITH_GROW)
    assert ([action.name for action in done.fix.plan.actions], len(done.fix.evidence)) == (
        ["scale_out", "restart"],
        2,
    )
    report = format_model_report(build_model_report(done, "live"))
    assert report.index("Not every step of this fix can be undone.") < report.index("Run 2 steps: (1) ")


async def test_each_step_needs_its_own_evidence():
    done, _ = await investigated(choosing(CONCLUDE, "restart", "stopped", then=("failover",)))
    assert (len(done.fix.plan.steps), done.fix.withheld) == (2, NO_EVIDENCE)
    assert "For A1, cite" in done.rejected[0].title


async def test_steps_are_not_offered_if_they_could_not_be_stored():
    listed = WITH_GROW.updated({"max_steps": 1})
    done, chat = await investigated(choosing(CONCLUDE, "restart", then=("scale",)), listed)
    assert (done.fix.plan, "`then`" in chat.sent[-1].text) == (RESTART.plan, False)


async def test_a_restart_that_has_failed_can_only_follow_another_action():
    listed = PossibleFixes(fixes=(GROW,), repeatable=(RESTART,), facts=POSSIBLE.facts)
    script = answering({"action": "A2"}, {"action": "A1", "then": "A2", "values": ["volume=data"]})
    done, _ = await investigated(script, listed)
    assert ("already tried" in done.rejected[0].title, done.fix.plan.actions[1]) == (True, RESTART.action)


async def test_a_warning_that_several_actions_share_is_stated_once():
    drift = "Terraform may undo this."
    fixes = [
        fix.updated({"plan": fix.plan.updated({"warnings": (drift,)}), "description": f"{fix.description} {drift}"})
        for fix in POSSIBLE.fixes
    ]
    done, chat = await investigated(choosing(CONCLUDE, "restart"), POSSIBLE.updated({"fixes": tuple(fixes)}))
    expected = ["A1 Do a failover.", f"A1.warning (also for A2): {drift}", "A2 Do a restart."]
    assert (chat.sent[-1].lines("possible actions"), done.fix.plan.warnings) == (expected, (drift,))


async def test_a_long_description_reaches_the_model_whole():
    sentences = [f"This opens port {port} to any address." for port in range(9000, 9040)]
    wordy = RESTART.updated({"description": " ".join((RESTART.description, *sentences))})
    shown = []

    def script(sent):
        shown.extend(sent.lines("possible actions"))
        return choosing(CONCLUDE, "restart")(sent)

    done, _ = await investigated(script, POSSIBLE.updated({"fixes": (FAILOVER, wordy)}))
    about_restart = " ".join(line for line in shown if line.startswith("A2"))
    assert [sentence for sentence in sentences if sentence not in about_restart] == []
    assert done.fix.plan == RESTART.plan


async def test_the_question_about_the_fix_does_not_repeat_the_advice_to_use_a_tool():
    advice, first, *others = "Look in AWS before you answer.", *TELEMETRY_TOOLS
    choose, is_advised = choosing(CONCLUDE, "restart"), []

    def script(sent):
        is_advised.append(advice in sent.text)
        return choose(sent)

    async def list_fixes(faults, chosen=None):
        return POSSIBLE

    tools = (replace(first, advice=advice), *others)
    await Investigator(ScriptedChat(script)).investigate(Asked("diagnosis"), OVERVIEW, tools, list_fixes=list_fixes)
    assert is_advised == [True, False]


async def test_the_fixes_of_related_incidents_are_read_again_before_the_choice():
    read_related = AsyncMock(side_effect=[["inc-1: A fix is waiting."], ["inc-1: A fix has run."]])
    chat = ScriptedChat(answering())
    await Investigator(chat, read_related=read_related).investigate(
        Asked("diagnosis"), OVERVIEW, TELEMETRY_TOOLS, list_fixes=AsyncMock(return_value=POSSIBLE)
    )
    newest_lines = [sent.lines("fixes so far")[-1] for sent in chat.sent]
    assert newest_lines == ["inc-1: A fix is waiting.", "inc-1: A fix has run."]
