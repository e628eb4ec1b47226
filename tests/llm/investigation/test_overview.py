"""The overview states what was observed in all components, and nothing that the rules concluded from it."""

import re
from dataclasses import replace
from datetime import timedelta

import numpy as np

from incident_commander.core.telemetry import AlertSignal, Change, Gap, LogRecord, MetricSeries, Span
from incident_commander.core.texts.fault_texts import format_fault_phrase
from incident_commander.fixes.agents.diagnosis import diagnose_from_telemetry
from incident_commander.llm.investigation.briefing.overview import build_incident_overview
from incident_commander.llm.investigation.citations import Shown
from incident_commander.llm.investigation.telemetry_tools import build_telemetry_tools
from incident_commander.llm.masking import Masks
from tests.fixes.agents.shop import BROKE, CHECKOUT, DATABASE, GATEWAY, LEAKING, SEARCH, Shop, deploy, errors
from tests.platforms.kubernetes.defects.shop import Shop as ClusterShop

from ..incident import ALERTING, OVERVIEW, SEEN, investigated
from ..scripted import undecided

TIMES = SEEN.metrics[0].timestamps


def lines_of(name, seen=SEEN, alerting=ALERTING):
    (section,) = (each for each in build_incident_overview(seen, alerting).sections if each.name.startswith(name))
    return section.lines


def test_an_alert_is_listed_with_its_rule_and_its_values():
    series = MetricSeries(GATEWAY, "waiting", "count", TIMES, np.where(BROKE.timestamp() <= TIMES, 70.0, 3.0))
    alert = AlertSignal("Backlog", GATEWAY, BROKE, "Requests\nwait.", expression="sum(waiting)\n  > 50", series=series)
    said, rule, value = lines_of("alerts", replace(SEEN, alerts=(alert,)))
    assert (said, rule) == ("Backlog of gateway fires since 09:52:00. Requests wait.", "  Rule: sum(waiting) > 50")
    assert value.startswith("  Value: 3 before, 70 (3 to 70) since")


def test_every_component_is_listed_with_its_state_and_its_calls():
    assert lines_of("components") == [
        "gateway (edge): alerting, changed metrics, rising errors; calls checkout, search",
        "checkout (api): changed metrics; calls core-db",
        "core-db (database): rising errors",
        "search (api): no change seen in its metrics or traces",
    ]


def test_the_metrics_of_all_components_are_in_order_of_size_and_then_of_time():
    def failing(service, minutes_late):
        own = next(each for each in SEEN.metrics if (each.service, each.metric) == (SEARCH, "error_ratio"))
        values = np.where(BROKE.timestamp() + 60 * minutes_late <= TIMES, 0.4, own.values)
        return replace(own, service=service, values=values)

    slight = Shop(broken={(GATEWAY, "cpu_utilization"): 60.0}).case().observations.metrics
    metrics = (*(each for each in slight if each.metric != "error_ratio"), failing(CHECKOUT, 1), failing(DATABASE, 0))
    lines = lines_of("changed metrics", replace(SEEN, metrics=metrics))
    assert [line.partition(":")[0] for line in lines] == [DATABASE, CHECKOUT, GATEWAY]


def test_errors_have_their_true_counts_and_new_ones_come_first():
    usual = [
        LogRecord(OVERVIEW.onset + timedelta(seconds=3 * step), SEARCH, "ERROR", f"no synonym for word {step + 900}")
        for step in range(-700, 150)
    ]
    new, old = lines_of("errors", replace(SEEN, logs=(*usual, *errors(SEARCH, "index is locked", 7))))
    assert new.startswith("search: ERROR (0 before, 7 since;")
    assert old.startswith("search: ERROR (700 before, 150 since;")


def test_a_component_whose_earlier_log_was_not_read_is_not_said_to_have_had_no_errors():
    assert lines_of("errors")[0].startswith("gateway: ERROR (no earlier log, 20 since;")


def test_a_routine_line_that_stopped_is_listed():
    beats = [LogRecord(BROKE - timedelta(minutes=n), SEARCH, "INFO", "index refreshed") for n in range(1, 50)]
    (line,) = lines_of("other log lines", replace(SEEN, logs=tuple(beats)))
    assert line.startswith("search: INFO (49 before, 0 since;")


def test_a_noisy_component_does_not_crowd_out_the_others():
    words = ["".join(chr(ord("g") + int(digit)) * 3 for digit in str(number)) for number in range(100, 400)]
    noise = [line for word in words for line in errors(GATEWAY, f"{word}ing {word}ed {word}s", 1)]
    late = LogRecord(BROKE + timedelta(minutes=5), DATABASE, "ERROR", "spindle wedged")
    lines = lines_of("errors", replace(SEEN, logs=(*noise, late)))
    assert any("spindle wedged" in line for line in lines[:10])
    shown = Shown(Masks()).show(build_incident_overview(replace(SEEN, logs=(*noise, late)), ALERTING).sections, 100_000)
    assert f"[{len(lines) - 45} more lines were left out]" in shown


def test_the_onset_moves_to_just_before_errors_that_preceded_the_metrics():
    first = OVERVIEW.onset - timedelta(seconds=50)
    early = [LogRecord(first + timedelta(seconds=10 * each), SEARCH, "ERROR", "index is gone") for each in range(30)]
    routine = LogRecord(BROKE - timedelta(minutes=30), SEARCH, "INFO", "index loaded")
    (line,) = lines_of("errors", replace(SEEN, logs=(routine, *early)))
    assert "(0 before, 30 since;" in line


def test_an_error_shortly_before_the_alert_is_listed_although_nothing_earlier_was_logged_or_measured():
    last_words = LogRecord(BROKE - timedelta(minutes=4), SEARCH, "ERROR", "the queue is locked")
    seen = replace(SEEN, onset_hint=BROKE, metrics=(), traces=(), logs=(last_words,))
    (line,) = lines_of("errors", seen, {SEARCH: BROKE})
    assert line.endswith("the queue is locked")


def test_a_component_whose_log_went_silent_is_marked_but_its_start_up_lines_are_not_listed():
    def logged(message, minutes):
        return [LogRecord(BROKE - timedelta(minutes=each), SEARCH, "INFO", message) for each in minutes]

    seen = replace(SEEN, logs=(*logged("plugin loaded", [40] * 200), *logged("query served", [*range(2, 40)] * 3)))
    assert "search (api): log lines stopped" in lines_of("components", seen)
    assert [line.rpartition(") ")[2] for line in lines_of("other log lines", seen)] == ["query served"]


def test_requests_with_different_statuses_are_counted_separately():
    logs = [line for code in (499, 503) for line in errors(GATEWAY, f'"GET /cart HTTP/1.1" {code} 12', 3)]
    assert [" 3 since" in line for line in lines_of("errors", replace(SEEN, logs=tuple(logs)))] == [True, True]


def test_only_the_traced_operations_that_became_worse_are_listed():
    def spans(name, later_ms, fails=False):
        for minute in range(-20, 4):
            late, at = minute >= 0, BROKE + timedelta(minutes=minute)
            yield Span(f"{name}{minute}", "1", None, SEARCH, name, at, later_ms if late else 10, fails and late)

    traces = (*spans("suggest", 900), *spans("browse", 11), *spans("reindex", 10, fails=True))
    lines = [line for line in lines_of("traces", replace(SEEN, traces=traces)) if " before: " in line]
    assert [line.split()[1] for line in lines] == ["reindex", "suggest"]
    assert lines[1].endswith("median 10 ms. Since: 0 of 4 failed, median 900 ms.")


def test_an_unfamiliar_metric_has_its_help_text():
    values = np.where(BROKE.timestamp() <= TIMES, 9.0, 0.0)
    unfamiliar = MetricSeries(CHECKOUT, "spindles_stuck", "", TIMES, values, help="Spindles that stopped turning.")
    lines = lines_of("changed metrics", replace(SEEN, discovered=(unfamiliar,)))
    assert lines[-1].endswith("spindles_stuck of checkout rose from 0 to 9. Help text: Spindles that stopped turning.")


def test_the_nearest_change_comes_first_with_the_diff_that_it_deployed_and_without_secrets():
    commit = Change(
        at=BROKE - timedelta(hours=3),
        service=None,
        kind="commit",
        reference="4f2a9c77",
        summary="Tune the mill",
        detail="-TORQUE = 80\n+TORQUE = 8\n+API_KEY = 'tulip-4471-x'",
    )
    later = deploy(SEARCH, BROKE + timedelta(minutes=4), "later", "b1")
    changes = (commit, later, deploy(CHECKOUT, BROKE - timedelta(minutes=1), "release 12", "4f2a9c77"))
    text = "\n".join(lines_of("changes", replace(SEEN, changes=changes)))
    assert text.index("release 12") < text.index("checkout: +TORQUE = 8") < text.index("later")
    assert "tulip" not in text


def test_a_defect_in_a_cluster_is_listed_even_if_its_component_has_no_alert():
    cluster = ClusterShop()
    cluster.crash("cart")
    seen = cluster.observations()
    (line,) = lines_of("defects", seen, {"web": seen.onset_hint})
    assert line.startswith("cart: Deployment shop/cart")
    assert "crashes with exit code 1" in line


def test_what_is_not_monitored_or_could_not_be_read_is_listed():
    metrics = tuple(each for each in SEEN.metrics if each.service != DATABASE)
    gap = Gap(signal="traces", reason="Tempo did not answer.", remedy="Start it.")
    assert lines_of("not monitored", replace(SEEN, metrics=metrics, gaps=(gap,))) == [
        "No metrics were collected from core-db.",
        "No logs were collected from checkout, search.",
        "traces: Tempo did not answer.",
    ]


async def test_the_model_is_not_told_the_verdict_of_the_rules():
    seen = LEAKING.case().observations
    cause = diagnose_from_telemetry(seen, ALERTING).diagnosis.hypotheses[0]
    _, chat = await investigated(lambda sent: undecided(), build_incident_overview(seen, ALERTING))
    (sent,) = chat.sent
    assert "heap 95% full" in sent.text
    assert format_fault_phrase(cause.fault, cause.service) not in sent.text
    assert not re.search(rf"{cause.fault}|verdict|confirmed|likely|inconclusive|suspect|hypothes", sent.text, re.I)


async def test_the_overview_and_all_tools_split_the_data_at_the_same_onset():
    onset = OVERVIEW.onset
    assert onset <= BROKE < SEEN.onset_hint
    moments = [onset + timedelta(seconds=seconds) for seconds in (-2, -1, 0, 1, 2)]
    steps = np.array([each.timestamp() for each in moments]), np.array([1.0, 1.0, 5.0, 5.0, 5.0])
    seen = replace(
        SEEN,
        logs=(*SEEN.logs, *(LogRecord(at, SEARCH, "WARN", "the edge") for at in moments)),
        traces=tuple(Span(str(at), "1", None, SEARCH, "edge", at, 10, at >= onset) for at in moments),
        instances=(MetricSeries(SEARCH, "edge", "count", *steps, instance="a"),),
    )
    overview = build_incident_overview(seen, ALERTING)
    tools = {each.name: each for each in build_telemetry_tools(seen, overview.onset)}
    text = "\n".join(line for section in overview.sections for line in section.lines)
    assert f"the estimated onset, {onset:%H:%M:%S}." in text
    for name in ("search_logs", "read_traces", "list_metrics"):
        (line,) = (await tools[name].run({"component": SEARCH, "containing": "edge"})).lines
        assert re.search(r"\(2 before, 3 since|0 of 2 failed.*3 of 3 failed|on a 1 before, 5 since", line)
        assert name == "list_metrics" or line in text


def test_without_metrics_the_onset_is_before_the_errors_that_began_long_before_the_alert():
    def logged(level, message, seconds):
        return [LogRecord(BROKE + timedelta(seconds=each), GATEWAY, level, message) for each in seconds]

    routine = (*logged("INFO", "served", range(-3000, 120, 60)), *logged("WARN", "slow client", range(-3000, 120, 90)))
    seen = replace(SEEN, metrics=(), logs=(*routine, *logged("ERROR", "index is gone", range(-420, 120, 5))))
    assert build_incident_overview(seen, ALERTING).onset == BROKE - timedelta(seconds=430)


def test_an_alert_is_listed_with_its_labels_and_its_instance_comes_first():
    labels = (("alertname", "Down"), ("dc", "east"), ("instance", "https://shop.example/cart"), ("job", GATEWAY))
    _, said = lines_of("alerts", replace(SEEN, alerts=(AlertSignal("Down", GATEWAY, BROKE, labels=labels),)))
    assert said == "  Labels: instance=https://shop.example/cart, dc=east"
