"""The bad-input sweep: whatever is sent, as the OpenAPI document asks or not, is answered as that document says."""

import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import schemathesis
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from schemathesis.checks import CheckFunction
from schemathesis.specs.openapi.checks import negative_data_rejection, positive_data_acceptance

from incident_commander.core.store import Database
from tests import http_client
from tests.forked import ForkedGroup
from tests.running import free_port
from tests.web.api.acting import ACTING
from tests.web.api.operations import MockedOperations
from tests.web.api.served import api_over

EXAMPLES = 10
MANY_EXAMPLES = 1_000
START_SECONDS = 180.0
BEYOND_A_SCHEMA: list[CheckFunction] = [positive_data_acceptance, negative_data_rejection]
"""Not asked for: some rules, such as which scenarios there are, cannot be said in a schema, and the good alerts of a
post are taken even when others in it are not what the schema says."""
_SUPPRESSED = [HealthCheck.too_slow, HealthCheck.filter_too_much, HealthCheck.data_too_large]


DOCUMENT = schemathesis.openapi.from_dict(
    api_over(Database("sqlite+aiosqlite://", Path()), MockedOperations()).openapi()
)


@pytest.fixture(scope="module")
def url(processes: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """Where the doors are served."""
    folder = tmp_path_factory.mktemp("doors")
    port = free_port()
    command: list[str | Path] = [
        "granian",
        *("--interface", "asgi", "--host", "127.0.0.1", "--port", str(port), "--log-level", "warning"),
        "tests.web.api.doors:application",
    ]
    env = {**os.environ, "IC_DATA_DIR": str(folder / "data")}
    with ForkedGroup(command, log=folder / "log", env=env) as group:
        url = f"http://127.0.0.1:{port}"
        group.wait_until(lambda: http_client.get(f"{url}/health").status_code == 200, START_SECONDS, "the doors")
        yield url


# Not `DOCUMENT.parametrize()`: it gives all operations one test id, so parallel workers run only the first.
each_operation = pytest.mark.parametrize(
    "operation", [each.ok() for each in DOCUMENT.get_all_operations()], ids=lambda each: each.label
)


@each_operation
def test_every_answer_is_one_that_the_document_names(operation, url):
    check_answers(operation, EXAMPLES, url)


@each_operation
@pytest.mark.usefixtures("fuzz_run")
@pytest.mark.timeout(3600)
def test_many_more_answers_are_those_that_the_document_names(operation, url):
    check_answers(operation, MANY_EXAMPLES, url)


def check_answers(operation, examples, url):
    @given(st.one_of([operation.as_strategy(generation_mode=mode) for mode in schemathesis.GenerationMode]))
    @settings(max_examples=examples, derandomize=True, suppress_health_check=_SUPPRESSED)
    def sweep(case: schemathesis.Case[Any]) -> None:
        case.call_and_validate(base_url=url, headers=ACTING, timeout=30, excluded_checks=BEYOND_A_SCHEMA)

    sweep()
