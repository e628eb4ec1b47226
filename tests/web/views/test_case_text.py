"""A diagnosis in the terminal says first who did it and what to do, and obeys no control character from outside."""

import json
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Diagnosis, Evidence, Hypothesis, ReviewedChange
from incident_commander.core.provenance import Provenance
from incident_commander.fixes.agents.diagnosis import DiagnosisFindings
from incident_commander.telemetry.case_folder import read_case
from incident_commander.web.views.terminal.case_report import DiagnosedCase, diagnose_folder
from incident_commander.web.views.terminal.case_text import WIDTH, format_case_report
from tests.telemetry.case_folder.cases import given_cases, small_case


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    return small_case(tmp_path / "data")


def found_guilty(folder: Path) -> DiagnosedCase:
    """The small case with the commit convicted, whatever the analysis makes of it."""
    case = read_case(folder)
    orders = ServiceName("orders")
    seen = Evidence(
        signal="metrics",
        what="db pool in use of orders rose from 11 to 50",
        when=datetime(2026, 3, 2, 9, 55, tzinfo=UTC),
        service=orders,
        weight=4.0,
        provenance=Provenance(kind="recorded", source="local"),
    )
    lead = Hypothesis(
        rank=1,
        service=orders,
        fault="connection_pool_exhaustion",
        change="feed",
        onset=datetime(2026, 3, 2, 9, 55, tzinfo=UTC),
        probability=0.82,
        evidence=(seen, seen),
        against=(seen.model_copy(update={"what": "nobody else pools", "weight": -1.0}),),
    )
    diagnosis = Diagnosis(
        verdict="likely",
        hypotheses=(lead, lead.model_copy(update={"rank": 2, "fault": "overload", "change": None, "probability": 0.1})),
        first_failing=orders,
        blast_radius=(ServiceName("frontend"),),
        next_question="Why then?",
    )
    flag, commit, _ = case.observations.changes
    findings = DiagnosisFindings(
        diagnosis=diagnosis,
        nothing=0.08,
        evidence=(seen,),
        confidence=0.8,
        remediation="rollback",
        reviews=(
            ReviewedChange(
                change=commit, service=orders, convicted=True, reason="it keeps sessions", does="keeps sessions"
            ),
            ReviewedChange(change=flag, service=ServiceName("frontend"), convicted=False, reason="it paints"),
        ),
    )
    return DiagnosedCase(case, findings, 0.25)


def test_the_first_line_names_verdict_service_fault_and_change_with_its_author_and_what_it_did(folder: Path) -> None:
    assert " ".join(format_case_report(found_guilty(folder)).split("\n\n")[0].split()) == (
        "LIKELY, 82%: the connection pool of orders is exhausted, since 09:55:00 UTC, "
        'from commit feed by ada ("Keep sessions open": it keeps sessions).'
    )


def test_a_cause_without_a_kind_is_stated_as_its_observation_also_in_the_json(folder: Path) -> None:
    guilty = found_guilty(folder)
    lead = guilty.findings.diagnosis.hypotheses[0].updated({"fault": "unknown", "change": None})
    headline = "orders is read-only and refuses writes: orders logged an error"
    diagnosis = guilty.findings.diagnosis.updated({"hypotheses": (lead,), "headline": headline})
    diagnosed = DiagnosedCase(guilty.case, guilty.findings.model_copy(update={"diagnosis": diagnosis}), 0.25)
    assert format_case_report(diagnosed).startswith(
        "LIKELY, 82%: orders is read-only and refuses writes, since 09:55:00 UTC"
    )
    assert (diagnosed.report().headline, diagnosed.report().next_step) == (headline, "Why then?")


def test_it_says_what_to_do_who_suffers_and_which_changes_are_not_guilty(folder: Path) -> None:
    text = format_case_report(found_guilty(folder))
    assert "\nDo:            roll back commit feed at orders (rollback)\n" in text
    assert "\nFirst failing: orders\n" in text
    assert "\nAffected:      frontend\n" in text
    assert "\nAlert:         orders db_pool_in_use at 50 (limit 45), fired 2026-03-02 10:00:00 UTC, critical\n" in text
    assert "Why\n  + metrics: db pool in use of orders rose from 11 to 50\n\nEvidence against it\n" in text
    assert "  - flag new_layout on frontend, 09:20:00: it paints\n" in text
    assert "  - 10%: an overload of orders\n" in text
    assert "Next step:     Why then?\n" in text


def test_no_line_is_wider_than_the_terminal_and_none_holds_a_control_character(folder: Path) -> None:
    commits = json.loads((folder / "context" / "commits.json").read_text())
    commits[0] |= {"author": "\x1b[31mada\x07", "message": "wipe\x1b]0;title\x07 \u202e the screen\nand more " * 20}
    (folder / "context" / "commits.json").write_text(json.dumps(commits))
    text = format_case_report(found_guilty(folder))
    assert all(len(line) <= WIDTH for line in text.split("\n"))
    assert text.replace("\n", "").isprintable()


def test_the_most_tempting_innocent_changes_are_told_whole_and_the_others_are_counted_by_what_they_are(
    folder: Path,
) -> None:
    guilty = found_guilty(folder)
    flag = guilty.findings.reviews[1]
    orders = ServiceName("orders")

    def review(number: int, service: ServiceName, minutes: int, *files: str) -> ReviewedChange:
        at = datetime(2026, 3, 2, 9, 55, tzinfo=UTC) + timedelta(minutes=minutes)
        change = flag.change.model_copy(update={"reference": f"c{number}", "at": at, "files": files})
        return flag.model_copy(update={"change": change, "service": service, "reason": f"it paints {'x ' * 60}wholly"})

    reviews = (
        *(review(n, ServiceName("frontend"), -n) for n in range(1, 4)),
        *(review(n, orders, -n) for n in range(11, 16)),
        review(21, orders, 15),
        review(22, orders, 16),
        review(23, orders, -1, "docs/run.md", "orders/pool_test.py"),
    )
    text = format_case_report(DiagnosedCase(guilty.case, guilty.findings.model_copy(update={"reviews": reviews}), 0.25))
    told = text.split("Changes ruled out\n")[1].split("\n\n")[0]
    assert [line.split(" on ")[0] for line in told.split("\n") if line.startswith("  - flag")] == [
        f"  - flag c{number}" for number in range(11, 16)
    ]
    assert told.count("wholly") == 5
    assert told.endswith("  - and 6 more: 3 on other services, 2 after the onset, 1 in docs or tests only")


def test_reasons_are_told_once_and_the_light_ones_are_counted(folder: Path) -> None:
    guilty = found_guilty(folder)
    lead = guilty.findings.diagnosis.hypotheses[0]
    first = lead.evidence[0]
    change = first.model_copy(update={"signal": "changes", "what": f"commit feed: it keeps sessions {first.what}"})
    others = tuple(first.model_copy(update={"what": f"reason {n}"}) for n in range(10))
    evidence = (first, change, first.model_copy(update={"what": "it keeps sessions"}), *others)
    leading = lead.model_copy(update={"evidence": evidence})
    unlikely = tuple(
        lead.model_copy(update={"rank": rank, "fault": "bad_data", "probability": 0.001}) for rank in (2, 3)
    )
    diagnosis = guilty.findings.diagnosis.model_copy(update={"hypotheses": (leading, *unlikely)})
    findings = guilty.findings.model_copy(update={"diagnosis": diagnosis})
    text = format_case_report(DiagnosedCase(guilty.case, findings, 0.25))
    assert "  + changes: commit feed: it keeps sessions\n  + metrics: reason 0\n" in text
    assert "  + metrics: reason 5\n  + and 4 weaker ones (see --json)\n" in text
    assert "Other causes considered\n  - under 1%: bad data in orders, bad data in orders\n" in text


def test_what_could_not_be_seen_is_listed_with_its_remedy(folder: Path) -> None:
    (folder / "logs.ndjson").write_bytes(b"\xff\xd8\x00binary")
    (folder / "metrics.csv").unlink()
    text = format_case_report(diagnose_folder(folder))
    assert "\nMissing data\n" in text
    joined = " ".join(text.split())
    assert "logs.ndjson: 1 line skipped, at line 1: this is not UTF-8 text (byte 0xff)" in joined
    assert "there is no metrics.csv: no metrics are available; export metrics.csv with the case" in joined


def test_an_alert_alone_is_inconclusive_and_asks_a_question(tmp_path: Path) -> None:
    (tmp_path / "alert.json").write_text('{"service": "orders", "fired_at": "2026-03-02T10:00:00Z"}')
    text = format_case_report(diagnose_folder(tmp_path))
    assert text.startswith("INCONCLUSIVE")
    assert "Next step:" in text


def test_an_alert_is_quoted_if_there_is_nothing_else(tmp_path: Path) -> None:
    alert = {"service": "db", "fired_at": "2026-03-02T10:00:00Z", "summary": "TooManyConnections"}
    (tmp_path / "alert.json").write_text(json.dumps(alert))
    diagnosed = diagnose_folder(tmp_path)
    assert diagnosed.report().quotations == ('an alert fired at 10:00 UTC: "TooManyConnections"',)
    assert "\nAlert:         db TooManyConnections, fired" in format_case_report(diagnosed)


def test_a_lead_is_not_printed_as_a_fact(folder: Path) -> None:
    guilty = found_guilty(folder)
    diagnosis = guilty.findings.diagnosis.updated({"verdict": "inconclusive"})
    text = format_case_report(
        DiagnosedCase(guilty.case, guilty.findings.model_copy(update={"diagnosis": diagnosis}), 0.25)
    )
    assert text.startswith("INCONCLUSIVE, unconfirmed lead: the connection pool of orders is exhausted.\n")
    assert "First failing" not in text
    assert "Affected" not in text


def test_the_alerting_service_is_affected_by_a_cause_elsewhere(folder: Path) -> None:
    guilty = found_guilty(folder)
    diagnosis = guilty.findings.diagnosis.updated({"first_failing": "db", "blast_radius": ()})
    text = format_case_report(
        DiagnosedCase(guilty.case, guilty.findings.model_copy(update={"diagnosis": diagnosis}), 0.25)
    )
    assert "\nAffected:      orders\n" in text


def test_a_stray_file_does_not_hide_missing_telemetry(tmp_path: Path) -> None:
    (tmp_path / "alert.json").write_text('{"service": "orders", "fired_at": "2026-03-02T10:00:00Z"}')
    (tmp_path / "metrics.csv").write_text("timestamp,service,metric,value\n2026-03-02T10:00:00Z,orders,cpu,1\n")
    (tmp_path / "notes.txt").write_text("Ask Ada.")
    summary, _, details = format_case_report(diagnose_folder(tmp_path)).partition("\n\n")
    assert "notes.txt" not in summary
    assert "notes.txt" in details


def test_the_report_for_machines_has_these_keys_and_a_commit_or_none(folder: Path) -> None:
    report = found_guilty(folder).report().model_dump(mode="json")
    assert set(report) == {
        "verdict", "hypotheses", "first_failing_service", "blast_radius", "remediation", "gaps", "seconds", "location",
        "also_changed", "side_notes", "title", "quotations", "headline", "next_step",
    }  # fmt: skip
    first = report["hypotheses"][0]
    assert set(first) == {"rank", "service", "fault", "commit", "probability", "evidence", "against", "defect"}
    assert set(first["evidence"][0]) == {"signal", "what", "when", "weight"}
    assert (first["rank"], first["service"], first["commit"]) == (1, "orders", "feed")
    assert report["hypotheses"][1]["commit"] == "none"


def test_the_given_cases_fit_the_terminal() -> None:
    for folder in given_cases():
        text = format_case_report(diagnose_folder(folder))
        assert all(len(line) <= WIDTH for line in text.split("\n"))
        assert text.split(" ")[0].rstrip(",:") in ("CONFIRMED", "LIKELY", "LOCATED", "INCONCLUSIVE")
