"""The call graph respects the calls that a person has ruled out."""

from dataclasses import replace

from incident_commander.core.telemetry import LogRecord, Topology
from incident_commander.diagnosis.call_graph import build_call_graph

from .observations.test_walk import ALERTED, FAILING

MENTION_EACH_OTHER = (
    LogRecord(ALERTED, "orders", "ERROR", "the request from search failed"),
    LogRecord(ALERTED, "search", "ERROR", "the request to orders failed"),
)


def test_logs_do_not_bring_back_a_call_that_was_ruled_out():
    telemetry = replace(FAILING, logs=MENTION_EACH_OTHER, topology=Topology(not_calls=(("orders", "search"),)))
    assert build_call_graph(telemetry).callees == {"search": {"orders"}}
