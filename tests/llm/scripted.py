"""Scripted language models: functions from what a model was sent to the tool that it calls."""

import re
from collections.abc import Callable
from dataclasses import dataclass, field

from incident_commander.core.base import get_utc_now
from incident_commander.core.llm.requests import Asked, MeteredAnswer
from incident_commander.core.llm.usage import Usage
from incident_commander.core.provenance import Provenance
from incident_commander.llm.chat import ANSWER, ChatTurn, ToolUse, TurnRequest


@dataclass(frozen=True)
class Sent:
    """A request as a model reads it: the text of all messages and tool results, and the names of its tools."""

    text: str
    tools: tuple[str, ...] = ()
    must_use: str = ""

    @property
    def is_writing(self) -> bool:
        """Whether the model is asked to write a fix."""
        return bool(self.lines("places for a written fix")) and not self.lines("possible actions")

    @property
    def is_explaining(self) -> bool:
        """Whether this is the separate request that explains a written fix."""
        return bool(self.lines("where it runs"))

    def lines(self, section: str) -> list[str]:
        """The lines of the blocks whose name starts with `section`."""
        blocks = re.findall(rf'<data name="{re.escape(section)}[^"]*">\n(.*?)\n</data>', self.text, re.DOTALL)
        return [
            line for block in blocks for line in block.split("\n") if not re.fullmatch(r"\[.*\]|.* left out\]", line)
        ]


Script = Callable[[Sent], ToolUse | tuple[ToolUse, ...] | str]
"""Returns one or more tool calls, or a text."""


def finding(*evidence: str, **fields: str) -> dict[str, object]:
    """A finding about the component with which its first quotation begins, unless `component` is given."""
    component = evidence[0].partition(": ")[0] if evidence and ": " in evidence[0] else ""
    usual = {"explanation": "The data shows it.", "component": component, "confidence": "high"}
    return {"evidence": list(evidence), **usual, **fields}


def answer(outcome: str, *evidence: str, check_next: str = "", **fields: str) -> ToolUse:
    """A conclusion with one finding."""
    given = {"findings": [finding(*evidence, **fields)], "outcome": outcome, "check_next": check_next}
    return ToolUse(name=ANSWER, input=given)


def undecided(explanation: str = "The data does not show the cause.") -> ToolUse:
    return answer("cannot_tell", explanation=explanation, confidence="low", check_next="Read the logs.")


def citing(words: str, kind: str = "unknown") -> Script:
    """Blames the component whose log lines in the overview contain these words, and quotes that line."""

    def script(sent: Sent) -> ToolUse:
        found = [line for line in (*sent.lines("errors"), *sent.lines("other log lines")) if words in line]
        return answer("cause", found[0], kind=kind) if found else undecided()

    return script


def reading_the_changes(kind: str = "bad_deploy") -> Script:
    """Calls `read_changes`, and blames the component of the first change."""

    def script(sent: Sent) -> ToolUse:
        found = re.findall(r"^\S+: .* deploy \w+: .*$", sent.text, re.MULTILINE)
        return answer("cause", found[0], kind=kind) if found else ToolUse(name="read_changes", input={})

    return script


def choosing(conclude: Script, action: str, fact: str = "", then: tuple[str, ...] = (), **values: object) -> Script:
    """Concludes like another script. Then chooses the action and cites the facts whose lines contain these words.

    `then` has the words of later steps, and `values` are given to the action's parameters.
    """

    def script(sent: Sent) -> ToolUse | str:
        if not (listed := sent.lines("possible actions")):
            return conclude(sent)
        labelled = [line for line in listed if "." not in line.split()[0]]
        chosen, *later = (next((x.split()[0] for x in labelled if words in x), "none") for words in (action, *then))
        cited = [line.split()[0] for line in sent.lines("measured facts") if fact in line]
        choice = {"action": chosen, "then": later, "values": [f"{name}={value}" for name, value in values.items()]}
        return ToolUse(name=ANSWER, input={"evidence": cited, "reason": "It ends the fault.", **choice})

    return script


ADVICE = "The measured facts explain every step. It repairs the service. It can destroy little."


def writing(conclude: Script, script: str = "", edits: tuple = (), place: str = "", fact: str = "") -> Script:
    """Concludes like another script, and chooses no listed action. Then writes a fix, and explains it with `ADVICE`.

    Each of the `edits` is (path, before, after). The place is the first whose line contains the words `place`, such as
    "(copy)" or "root", among those that fit the text. It cites the facts whose lines contain the words `fact`.
    """

    def write(sent: Sent) -> ToolUse | tuple[ToolUse, ...] | str:
        if sent.is_explaining:
            unexplained, effect, damage = ADVICE.split(". ")
            return ToolUse(name=ANSWER, input={"effect": effect, "damage": damage, "unexplained": unexplained})
        if sent.lines("possible actions"):
            return ToolUse(name=ANSWER, input={"reason": "No action ends the fault.", "action": "none"})
        if not sent.is_writing:
            return conclude(sent)
        kinds = ("(patch)",) if edits else ("(command)", "(copy)")
        places = [line.split() for line in sent.lines("places for a written fix") if place in line]
        given = {
            "evidence": [line.split()[0] for line in sent.lines("measured facts") if fact in line],
            "reason": "It ends the fault.",
            "place": next((label for label, kind, *_ in places if kind in kinds), "none"),
            "edits": [{"path": path, "before": before, "after": after} for path, before, after in edits],
            "script": script,
        }
        return ToolUse(name=ANSWER, input=given)

    return write


def ask_script(script: Script, sent: Sent) -> ToolUse | tuple[ToolUse, ...] | str:
    """Returns a script's reply. If it concludes again when it is asked to write a fix, it writes none."""
    said = script(sent)
    if sent.is_writing and isinstance(said, ToolUse) and isinstance(said.input, dict) and "findings" in said.input:
        return ToolUse(name=ANSWER, input={"reason": "I know no fix.", "place": "none"})
    return said


def inventing(sent: Sent) -> ToolUse:
    """Blames the first component, with a log line that does not exist."""
    component = re.split("[: ]", sent.lines("components")[0])[0]
    return answer("cause", "FATAL the ledger volume is corrupt", component=component, kind="disk_full")


def misreading(sent: Sent) -> ToolUse:
    """Blames a component for a fault that it does not have, with a real line."""
    sections = ("errors", "other log lines", "changed metrics", "defects", "changes")
    return answer("cause", *[line for each in sections for line in sent.lines(each)][:1], kind="memory_leak")


def looping(sent: Sent) -> ToolUse:
    """Calls tools for ever."""
    return ToolUse(name="search_logs", input={"containing": f"x{len(sent.text)}"})


@dataclass
class ScriptedChat:
    """A scripted model without a server. It counts three bytes as a token."""

    script: Script
    context: int = 32_000
    requests: list[TurnRequest] = field(default_factory=list)
    sent: list[Sent] = field(default_factory=list)

    async def context_tokens(self) -> int:
        return self.context

    async def turn(self, asked: Asked, request: TurnRequest) -> MeteredAnswer[ChatTurn]:
        blocks = [block for message in request.messages for block in message["content"]]
        results = [part for block in blocks for part in block.get("toolResult", {"content": [block]})["content"]]
        text = "\n".join(part["text"] for part in results if "text" in part)
        self.requests.append(request)
        self.sent.append(Sent(text, tuple(str(tool["name"]) for tool in request.tools), request.must_use))
        said = ask_script(self.script, self.sent[-1])
        usage = Usage(
            task=request.task,
            agent=asked.agent,
            incident_id=asked.incident_id,
            service="Strands",
            provenance=Provenance(kind="live", source="loopback"),
            model="scripted",
            at=get_utc_now(),
            latency_ms=1,
            input_tokens=len(f"{request.system}{request.messages}{request.tools}") // 3,
            output_tokens=len(str(said)) // 3,
        )
        uses = said if isinstance(said, tuple) else (said,)
        turn = ChatTurn(texts=(said,)) if isinstance(said, str) else ChatTurn(uses=uses)
        return MeteredAnswer(turn, usage.provenance, (usage,))
