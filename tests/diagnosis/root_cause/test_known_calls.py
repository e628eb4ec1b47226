"""Each service says whether its calls are known, and one with unknown calls does not affect the others."""

from dataclasses import replace

from incident_commander.core.telemetry import Service, Topology
from incident_commander.telemetry.topology.merging import merge_topologies

from ..observations.test_walk import DISCOVERED, FAILING, POOL_FULL, STATED, found, logged, moved

MAIL = Topology(services=(Service(name="mail", kind="api"), Service(name="web", kind="api"))).with_unknown_calls()


def test_a_list_from_a_person_stays_complete_beside_discovery():
    merged = merge_topologies((MAIL, STATED.updated({"is_stated": True})))
    assert merged.services_with_known_calls() == {"proxy", "web", "mysql"}


def test_discovery_doubts_only_the_services_that_it_found():
    assert merge_topologies((MAIL, STATED)).services_with_known_calls() == {"proxy", "mysql"}


def test_a_source_without_calls_does_not_complete_a_list_beside_discovery():
    log_files = Topology(services=(Service(name="cron", kind="unknown"),))
    assert "cron" not in merge_topologies((DISCOVERED, log_files)).services_with_known_calls()


def test_a_correction_neither_completes_nor_doubts_a_list():
    correction = MAIL.updated({"is_stated": True})
    assert merge_topologies((correction, STATED)).services_with_known_calls() == {"proxy", "web", "mysql"}


def test_a_full_pool_is_the_cause_only_if_the_calls_of_that_service_are_known():
    telemetry = replace(
        FAILING, logs=(*POOL_FULL, *(replace(each, level="INFO") for each in logged("mysql", "ok")[:1]))
    )
    beside_discovery = merge_topologies((MAIL, STATED.updated({"is_stated": True})))
    assert found(replace(telemetry, topology=beside_discovery)).cause.service == "web"
    assert found(replace(telemetry, topology=DISCOVERED)).cause is None


def test_errors_are_followed_to_their_origin_although_calls_may_be_missing():
    metrics = tuple(moved(name, "error_ratio", "ratio", 0.001, 0.5) for name in ("proxy", "web"))
    top = found(replace(FAILING, metrics=metrics)).hypotheses[0]
    assert top.service == "web"
    assert "origin_of_excess" in [each.rule for each in top.evidence]


def test_a_topology_that_version_0_4_stored_as_partial_has_no_known_calls():
    stored = '{"services": [{"name": "web", "kind": "api"}], "calls": [["web", "db"]], "is_partial": true}'
    for topology in (Topology.model_validate_json(stored), Topology(calls=(("web", "db"),), is_partial=True)):
        assert topology.is_partial
        assert not topology.services_with_known_calls()
        assert Topology.model_validate_json(topology.model_dump_json()) == topology
    assert Topology(calls=(("web", "db"),), is_partial=False).services_with_known_calls() == {"web", "db"}
