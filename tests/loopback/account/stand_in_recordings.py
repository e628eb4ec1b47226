"""Records the shipped runs that use AI services: run it with `python -m`.

The requests for AWS services go to a stand-in server, whose answers the pages never show. The runs in INVESTIGATED also
have a real model's investigation, so they are only recorded again with `--ask`. The runs in FEATURED have no
AWS credentials, so the local implementation of each service does its work, with the runbooks in RUNBOOKS.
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
NOT_INVESTIGATED = ("ddos_attack-2", "storage_failure-1")
RUNS = (*INVESTIGATED, *NOT_INVESTIGATED)
WITH_MEMORY = "database_cascade-76"
FEATURED = (WITH_MEMORY, "api_overload-3", "memory_leak-3", "security_breach-1")
RUNBOOKS = Path(__file__).with_name("demo_runbooks")
WITHOUT_AWS = {
    "AWS_CONFIG_FILE": os.devnull,
    "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
    "AWS_EC2_METADATA_DISABLED": "true",
    "IC_AI_REGION": "eu-west-1",
    "IC_RUNBOOKS_DIR": str(RUNBOOKS),
}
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


def record(run: str, *options: str, model: dict[str, str] | None = None) -> subprocess.CompletedProcess[str]:
    """Run `record-scenarios` for one run, with further options such as `--diff`.

    `model` holds the settings of the model that investigates. If it is None, the run has no model.
    """
    own = {name: value for name, value in os.environ.items() if not name.startswith(("AWS_", "IC_"))}
    scenario, seed = run.split("-")
    with all_services() as front:
        script(front)
        command = [sys.executable, "-m", "incident_commander", "record-scenarios"]
        command += ["--with", "aws" if model is None else "aws+model", "--only", scenario, "--seed", seed, *options]
        environment = own | (WITHOUT_AWS if run in FEATURED else settings_of(front)) | (model or {})
        return subprocess.run(command, env=environment, cwd=REPOSITORY, text=True, capture_output=True)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("runs", nargs="*", metavar="RUN", help="record only these runs, such as ddos_attack-1")
    parser.add_argument("--ask", action="store_true", help="record the investigations, with the model in IC_AI")
    parser.add_argument("--folder", type=Path, default=REPOSITORY / "assets" / "scenarios")
    given = parser.parse_args()
    model = {name: value for name, value in os.environ.items() if name.startswith("IC_AI")} if given.ask else None
    code = 0
    for run in given.runs or (INVESTIGATED if given.ask else (*NOT_INVESTIGATED, *FEATURED)):
        done = record(run, "--folder", str(given.folder.resolve()), model=model)
        print(done.stdout, done.stderr, sep="", end="", flush=True)
        code = code or done.returncode
    return code


if __name__ == "__main__":
    sys.exit(main())
