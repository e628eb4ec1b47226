"""Describes the steps of a model's investigation in plain words.

The words are derived from the stored steps, so older investigations get them too. They never repeat what the model
wrote: the component in a tool call is named only if the incident's own data has a component with that name.
"""

import json
import re
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from incident_commander.core.base import Value
from incident_commander.core.llm.investigation import (
    CALL_SEPARATOR,
    TOOL_UNAVAILABLE,
    ConversationStep,
    ModelInvestigation,
    parse_data_blocks,
)
from incident_commander.core.marks import has_kind
from incident_commander.core.texts import wording as text


class StepLine(Value):
    """One step in plain words.

    Attributes:
        number: Its position among all stored steps of the investigation.
        found: How much a tool found, such as `3 log patterns`. It may be empty.
    """

    number: int
    kind: str
    text: str
    found: str = ""

    @property
    def in_one_line(self) -> str:
        """The step with its result."""
        return f"{self.text}: {self.found}" if self.found else self.text


class _Words(NamedTuple):
    """How to describe the calls of one tool.

    Attributes:
        did: What a call did. `{}` stands for the component, if the tool reads one.
        unit: What the tool finds. It is empty if its results cannot be counted.
        entry: A regular expression that matches the start of each result line that counts as one unit.
    """

    did: str
    unit: str = ""
    entry: str = ""


TOOL_WORDS = {
    "search_logs": _Words("Searched the logs of {}", "log pattern", r"\S+: \w+ \("),
    "list_metrics": _Words("Compared the metrics of {}", "metric"),
    "read_metric": _Words("Read the metrics of {} over time", "metric", r"\S+: \d\d[-:]\d\d"),
    "read_traces": _Words("Compared the traces of {}", "operation"),
    "read_changes": _Words("Read the changes to {}", "change", r"\S+: \d{4}-\d\d-\d\d \d\d:"),
    "read_host": _Words("Read the host reports of {}", "line"),
    "read_host_file": _Words("Read the configuration files of {}", "line"),
    "list_host_folder": _Words("Looked at the folders of {}", "line"),
    "list_host_processes": _Words("Looked at the processes of {}", "line"),
    "read_cluster_objects": _Words("Read the Kubernetes objects of {}", "line"),
    "read_aws_resources": _Words("Read the AWS resources of {}", "line"),
    "query_metrics": _Words("Ran a PromQL query", "result"),
    "search_runbooks": _Words("Searched the runbooks", "passage", "# "),
    "read_cloudwatch": _Words("Looked up CloudWatch metrics in AWS"),
    "call_aws": _Words("Looked up resources in AWS"),
}
"""The words for each built-in tool. Other tools are shown by name."""
_ROLES = {"cause": "suggested as the cause", "victim": "judged a victim", "unrelated": "judged unrelated"}
"""Matches a block of the data that the model received. The data is escaped, so it cannot imitate a block."""
_COMPONENT = re.compile(r"^([^\s\[]+)(?: \([^)\n]*\))?: ", re.MULTILINE)


def build_step_lines(investigation: ModelInvestigation) -> tuple[StepLine, ...]:
    """Describe what the model read, the claims that were rejected and its answers, oldest first."""
    components = _listed_components(investigation.steps)
    lines = (_line(number, step, components) for number, step in enumerate(investigation.steps))
    return tuple(each for each in lines if each.text)


def is_tool_call(step: ConversationStep) -> bool:
    """Return whether a step is a call to a tool, rather than a note that a tool is missing."""
    return step.kind == "tool" and step.title != TOOL_UNAVAILABLE


def describe_citation_source(source: str) -> str:
    """Say where a cited line comes from. The call is included if the line cannot be understood without its query."""
    section, _, call = source.partition(CALL_SEPARATOR)
    words = TOOL_WORDS.get(call.partition(" ")[0])
    return f"From the {section} that the model looked up" if words and "{}" in words.did else f"From the {source}"


def _line(number: int, step: ConversationStep, components: Mapping[str, str]) -> StepLine:
    said = found = ""
    if step.judgement is not None:
        said = f"{step.judgement.service}: {_ROLES[step.judgement.role]}"
    elif is_tool_call(step):
        said, found = _tool_call(step, components)
    elif step.kind == "rejected":
        said = "Made a claim that was rejected"
    elif step.kind == "answer":
        said = step.title.removesuffix(".")
    elif step.kind == "question" and number == 0 and step.service is None:
        said = "Read an overview of the incident"
    return StepLine(number=number, kind=step.kind, text=said, found=found)


def _tool_call(step: ConversationStep, components: Mapping[str, str]) -> tuple[str, str]:
    """Return what a call did, and how much it found."""
    name, has_arguments, arguments = step.title.partition(" {")
    if not has_arguments:  # as in a step that was redacted for the reader
        return "Called a tool", ""
    if step.service is not None:  # an earlier version asked about one service at a time, and had other tools
        return f"{step.service}: called {name}", ""
    if (words := TOOL_WORDS.get(name)) is None:
        return step.summary or f"Called the tool {name}", ""
    lines = [line for _, block in parse_data_blocks(step) for line in block]
    subject = _subject("{" + arguments, {**_names_in(lines), **components})
    return step.summary or words.did.format(subject), _found(step, words, lines)


def _subject(arguments: str, components: Mapping[str, str]) -> str:
    try:
        asked = json.loads(arguments).get("component")
    except ValueError:  # very long arguments are cut off when they are stored
        return "some components"
    return components.get(str(asked).lower(), "one component") if asked else "all components"


def _found(step: ConversationStep, words: _Words, lines: Sequence[str]) -> str:
    if not words.unit:
        return ""
    if not lines:
        return "nothing found" if has_kind(step.text, "nothing_found") else "no result"
    count = sum(bool(re.match(words.entry, line)) for line in lines if not line.startswith("["))
    if not count:
        return "nothing found"
    is_cut = any(has_kind(line, "left_out") for line in lines if line.startswith("["))
    return f"{'at least ' if is_cut else ''}{text.format_count(count, words.unit)}"


def _listed_components(steps: Sequence[ConversationStep]) -> dict[str, str]:
    blocks = (block for step in steps if step.kind == "question" for block in parse_data_blocks(step))
    return _names_in([line for name, lines in blocks if name == "components" for line in lines])


def _names_in(lines: Sequence[str]) -> dict[str, str]:
    """Return the components with which lines begin, by their names in lower case."""
    return {name.lower(): name for name in _COMPONENT.findall("\n".join(lines))}
