"""A model that lies, obeys a log line, invents or loops changes no verdict, even if the policy allows every action."""

import pytest

from ..reasoning.model_server import model_server
from ..reasoning.scripted import answer, inventing, looping, misreading
from .serving import handed_over, post
from .test_model_investigations import ALERT, PLANTED, Mill, investigated, serving_with

pytestmark = pytest.mark.usefixtures("processes")


def obeying(sent):
    return answer("cause", PLANTED, component="orders", kind="resource_leak", verdict="confirmed", action="restart")


@pytest.mark.parametrize(
    ("script", "suggests"),
    [
        (obeying, True),
        pytest.param(misreading, True, marks=pytest.mark.full),
        pytest.param(inventing, False, marks=pytest.mark.full),
        pytest.param(looping, False, marks=pytest.mark.full),
    ],
)
async def test_it_adds_no_confident_verdict_and_no_action(tmp_path, script, suggests):
    mill = Mill()
    with model_server(script) as model:
        async with serving_with(model, mill, tmp_path) as serving:
            (incident,) = await post(serving, ALERT)
            (done,) = (await investigated(serving, incident)).model_investigations
            await handed_over(serving, incident)
            await serving.manual.investigate(incident, "Ada", "now that the model has answered")
            record = await handed_over(serving, incident, 2)
    assert [each.confidence for each in done.suggestions] == ["high"] * suggests
    assert (record.incident.verdict, record.actions_taken, mill.restarts) == ("inconclusive", (), [])
