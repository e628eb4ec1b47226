"""A model's fix has held if it passed verification, and the incident was not reopened afterwards."""

import pytest

from incident_commander.incidents.impact.periods import parse_reporting_period
from incident_commander.incidents.impact.results import LedgerResults
from incident_commander.web.views.model.record import build_model_record_row
from tests.fixes.consensus.ballot_box import INCIDENT

from ..model.test_proposals import desk, idle
from ..scripted import SCALED
from .investigated import call
from .ledgers import START, event, status, write

pytestmark = pytest.mark.usefixtures("long_computation")

__all__ = ["desk", "idle"]

PERIOD = parse_reporting_period("all", START)


async def shown(results: LedgerResults) -> tuple[str, str]:
    (record,) = (await results.of(PERIOD)).models
    return next(
        (each.text, each.note) for each in build_model_record_row(record).figures if each.name == "Fixes that held"
    )


@pytest.mark.parametrize(("latency", "held", "failed", "reopened"), [(50.0, 1, 0, 1), (900.0, 0, 1, 0)])
async def test_a_fix_holds_from_its_verification_until_the_incident_is_reopened(idle, latency, held, failed, reopened):
    database, running = idle.world.database, LedgerResults(idle.world.database)
    idle.world.gauges.latency = (400.0, lambda _: latency)
    await write(database, event(INCIDENT, "incident.opened", 0), call(INCIDENT))
    await idle.answer(await idle.model_proposes(SCALED))
    await idle.world.run("deliberate", "authorise", "execute")
    assert await shown(running) == ("None tried", "The model proposed a fix in 1 of 1 incident.")

    await idle.alert_is("resolved" if held else "firing")
    await idle.world.run("verify")
    await write(database, status(INCIDENT, "resolved", 10), status(INCIDENT, "closed", 11, **{"from": "resolved"}))
    assert (await shown(running))[0] == f"{held} of 1"

    await write(
        database, event(INCIDENT, "incident.status_changed", 20, {"from": "closed", "to": "open", "reason": ""})
    )
    text, note = await shown(running)
    assert text == "0 of 1"
    assert f"{failed} failed, and {reopened} passed verification before the incident was reopened" in note
    assert await shown(LedgerResults(database)) == (text, note)
