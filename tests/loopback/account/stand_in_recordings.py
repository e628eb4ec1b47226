"""Records the shipped runs that use AI services: run it with `python -m`.

The requests for AWS services go to a stand-in server, whose answers the pages never show. A real model investigates,
and its answers are saved in ANSWERS, so that the runs can be recorded again without a model.
"""

import argparse
import os
import subprocess
import sys
from pathlib import Path

from tests.running import REPOSITORY

from ..aws import minds as said
from ..aws.all_services import all_services, settings_of
from ..aws.front import Front
from ..aws.services import GOOD

INVESTIGATED = ("ddos_attack-1", "ddos_attack-3", "memory_leak-6", "database_cascade-3")
RUNS = (*INVESTIGATED, "ddos_attack-2", "security_breach-1", "storage_failure-1")
ANSWERS = Path(__file__).parent / "model_answers"
SCRIPTED = "A scripted answer of a stand-in server."


def script(front: Front) -> None:
    minds = said.Minds(front)
    minds.always("nova-micro", said.form({"severity": "HIGH"}))
    minds.always("nova-lite", said.form({"category": "Application", "reasoning": SCRIPTED}))
    minds.always("nova-pro", said.form({"suspicions": [], "next_question": SCRIPTED}))
    minds.always("claude-sonnet", said.form({"suspicions": [], "next_question": SCRIPTED}))
    minds.always("claude-haiku", said.words(SCRIPTED))
    passage = {"content": {"text": SCRIPTED}, "location": {"type": "S3", "s3Location": {"uri": "s3://stand-in/a.md"}}}
    source = {"title": "A stand-in document", "snippet": SCRIPTED, "citationNumber": 1}
    chat = {**GOOD["qbusiness"]["ChatSync"], "systemMessage": SCRIPTED, "sourceAttributions": [source]}
    front.serve("bedrock-agent-runtime", {"Retrieve": lambda asked: {"retrievalResults": [passage]}})
    front.serve("qbusiness", {"ChatSync": lambda asked: chat})
    front.serve("bedrock-agentcore", {"RetrieveMemoryRecords": lambda asked: {"memoryRecordSummaries": []}})


def has_answers(run: str, answers: Path = ANSWERS) -> bool:
    return (answers / f"{run}.jsonl").exists()


def record(
    run: str, *options: str, endpoint: dict[str, str] | None = None, answers: Path = ANSWERS
) -> "subprocess.CompletedProcess[str]":
    """Run `record-scenarios` for one run, with further options such as `--diff`.

    Saved answers are replayed. `endpoint` holds the settings of a model that gets the requests without a saved answer.
    """
    own = {name: value for name, value in os.environ.items() if not name.startswith(("AWS_", "IC_"))}
    scenario, seed = run.split("-")
    model = ["--replay", str(answers)] if has_answers(run, answers) else []
    model += ["--record", str(answers)] if endpoint is not None else []
    with all_services() as front:
        script(front)
        command = [sys.executable, "-m", "incident_commander", "record-scenarios"]
        command += ["--with", "aws+model" if model else "aws", *model, "--only", scenario, "--seed", seed, *options]
        environment = own | settings_of(front) | (endpoint or {})
        return subprocess.run(command, env=environment, cwd=REPOSITORY, text=True, capture_output=True)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("runs", nargs="*", metavar="RUN", help="such as ddos_attack-1; the default is all of them")
    parser.add_argument("--ask", action="store_true", help="ask the model that the IC_AI settings name")
    parser.add_argument("--folder", type=Path, default=REPOSITORY / "assets" / "scenarios")
    parser.add_argument("--answers", type=Path, default=ANSWERS)
    given = parser.parse_args()
    endpoint = {name: value for name, value in os.environ.items() if name.startswith("IC_AI")} if given.ask else None
    code = 0
    for run in given.runs or (INVESTIGATED if given.ask else RUNS):
        done = record(run, "--folder", str(given.folder.resolve()), endpoint=endpoint, answers=given.answers.resolve())
        print(done.stdout, done.stderr, sep="", end="", flush=True)
        code = code or done.returncode
    return code


if __name__ == "__main__":
    sys.exit(main())
