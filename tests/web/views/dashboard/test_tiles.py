"""A tile names who did the work, and never adds real and practice incidents up."""

from incident_commander.core.provenance import Provenance
from incident_commander.incidents.impact.usage import AttributedCall
from incident_commander.llm.services import list_ai_service_states
from incident_commander.web.views.dashboard.tiles import AiWork, build_ai_tiles
from tests.web.api.used import LISTED, called, reported
from tests.web.ui import story

AWS = Provenance(kind="live", source="aws")


def tiles(settings, *calls, runs=(), paused=()):
    return {
        tile.name: tile
        for tile in build_ai_tiles(AiWork(list_ai_service_states(settings), paused, reported(*calls), (), runs, ()))
    }


def test_without_aws_and_without_work_every_tile_is_local_and_has_no_aws_name():
    assert [(tile.source, tile.lines) for tile in tiles({}).values()] == [("Local", ())] * 4
    assert {name: tile.value for name, tile in tiles({}).items()} == {
        "local-search": "Ready",
        "local-analysis": "Ready",
        "memory": "Ready",
        "no-model": "No model in use",
    }


def test_local_work_counts_practice_incidents_only_until_there_is_a_real_one():
    (practice,) = story.events(("agent.ran", "detection", story.json(story.RUN), 0))
    real = practice.updated({"clock": "wall", "payload": story.json(story.RUN.updated({"duration_ms": 12.0}))})
    before, after = tiles({}, runs=[practice] * 2), tiles({}, runs=[practice, real, practice])
    shown = [(each["local-analysis"].value, each["local-analysis"].practice) for each in (before, after)]
    assert shown == [("84 ms per step", True), ("12 ms per step", False)]


def test_nova_shows_the_latency_of_each_model_and_the_saving_against_claude():
    dearer = LISTED.updated({"usd": LISTED.usd + 1})
    pro = called(model="us.amazon.nova-pro-v1:0", task="analyse", latency_ms=900, provenance=AWS)
    practice = AttributedCall(called(latency_ms=5, provenance=AWS), practice=True, compared=dearer)
    found = tiles(
        {"ai": "aws"},
        AttributedCall(called(provenance=AWS), compared=dearer),
        AttributedCall(pro, compared=dearer),
        practice,
    )
    nova = found["nova"]
    assert (nova.source, nova.practice, nova.value) == ("AWS", False, "$2.00 saved")
    assert [(line.name, line.value) for line in nova.lines] == [("Micro, median", "120 ms"), ("Pro, median", "900 ms")]
    assert (found["bedrock"].value, found["local-search"].source) == ("$0.00035 today", "Local")


def test_a_stand_in_and_a_paused_service_are_not_shown_as_aws():
    assert tiles({"ai": "aws"}, AttributedCall(called()))["nova"].source == "Stand-in"
    assert tiles({"ai": "aws"}, paused=["Nova (nova-micro)"])["nova"].source == "Paused"
