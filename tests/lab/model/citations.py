"""Counts the citations of real models that open an item of the Investigate tab: `python -m tests.lab.model.citations`.

It replays the stored conversations about lab cases, and reads the recordings that have a model's investigation.
"""

import asyncio
import json
import tempfile
from collections.abc import Iterator
from pathlib import Path

from incident_commander.core.diagnosis.telemetry_summary import TelemetrySummary
from incident_commander.core.llm.investigation import ModelInvestigation
from incident_commander.core.llm.requests import Asked
from incident_commander.demo.replay.recording import Recording
from incident_commander.incidents.summaries.content.summarising import summarise_telemetry
from incident_commander.llm.chat import ToolUse
from incident_commander.llm.investigation.briefing.overview import build_incident_overview
from incident_commander.llm.investigation.investigator import Investigator
from incident_commander.llm.investigation.telemetry_tools import build_telemetry_tools
from incident_commander.telemetry.case_folder import read_case
from incident_commander.web.views.investigate.citations import cited_item
from incident_commander.web.views.model.suggestions import list_model_citations
from incident_commander.web.views.terminal.case_report import build_diagnosis_input
from tests.llm.scripted import ScriptedChat

from .sources import lab_case

CONVERSATIONS = json.loads(Path(__file__).with_name("conversations.json").read_text(encoding="utf-8"))
RECORDINGS = Path(__file__).parents[3] / "assets" / "scenarios"


def replayed(address: str) -> tuple[ModelInvestigation, TelemetrySummary]:
    """Return the stored conversation about a lab case as an investigation, with the summary of that case."""
    with tempfile.TemporaryDirectory() as folder:
        lab_case(address).write(Path(folder, "case"))
        seen, alerting, _ = build_diagnosis_input(read_case(Path(folder, "case")))
    overview, calls = build_incident_overview(seen, alerting), iter(CONVERSATIONS[address])
    investigator = Investigator(ScriptedChat(lambda sent: ToolUse(**next(calls)), context=200_000))
    tools = build_telemetry_tools(seen, overview.onset)
    done = asyncio.run(investigator.investigate(Asked("diagnosis", "case"), overview, tools))
    return done, summarise_telemetry(seen, alerting, None)


def investigations() -> Iterator[tuple[str, ModelInvestigation, TelemetrySummary]]:
    for address in CONVERSATIONS:
        yield address, *replayed(address)
    for file in sorted(RECORDINGS.glob("*.json")):
        recording = Recording.model_validate_json(file.read_bytes())
        if recording.record and recording.summary:
            yield from ((file.stem, each, recording.summary) for each in recording.record.model_investigations)


def main() -> None:
    opened = total = 0
    for name, investigation, summary in investigations():
        for citation in list_model_citations(investigation):
            item = cited_item(citation, investigation, summary)
            opened += item is not None
            total += 1
            print(f"{name:32} {item.kind if item else '-':7} {citation.line[:120]}")
    print(f"{opened} of {total} citations open an item.")


if __name__ == "__main__":
    main()
