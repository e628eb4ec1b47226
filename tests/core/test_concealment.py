"""What a reader sees of the sentences that quote logs and commits."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from incident_commander.core.diagnosis.findings import Diagnosis, Evidence, Hypothesis
from incident_commander.core.privacy.concealment import conceal_quotations
from incident_commander.core.privacy.log_access import limit_logs_to
from incident_commander.core.texts.wording import format_as_one_line
from incident_commander.diagnosis.words import quote_log_message
from incident_commander.incidents.postmortem.markdown import escape_markdown_sentence
from tests.web.ui import story

VISITOR, WEB = (), ("web",)


def diagnosis_with(what, signal="logs", service="web", repeated=""):
    seen = Evidence(signal=signal, what=what, service=service, when=story.at(0), weight=1, provenance=story.SIMULATED)
    cause = Hypothesis(rank=1, service=service, fault="unknown", probability=0.9, evidence=(seen,))
    return Diagnosis(verdict="likely", hypotheses=(cause,), headline=repeated or f"It failed: {what}")


def read_as(access, diagnosis):
    with limit_logs_to(access):
        shown = conceal_quotations(diagnosis)
    return shown.hypotheses[0].evidence[0].what, shown.headline


@pytest.mark.parametrize(
    ("signal", "service", "what", "for_visitor", "is_of_web"),
    [
        (
            "logs",
            "db",
            'web logged "user "a" at "b" failed" at 10:00 UTC.',
            'web logged "[hidden]" at 10:00 UTC.',
            True,
        ),
        ("logs", "web", 'db logged 3 lines like "full" since 10:00 UTC.', None, False),
        ("host", "web", 'web first logged "full" at 10:00 UTC.', 'web first logged "[hidden]" at 10:00 UTC.', True),
        ("logs", "web", 'my-web logged "full" at 10:00 UTC.', 'my-web logged "[hidden]" at 10:00 UTC.', False),
        ("host", "web", 'web stopped; its last error was "full".', 'web stopped; its last error was "[hidden]".', True),
        ("host", "web", 'db stopped; its last error was "full".', 'db stopped; its last error was "[hidden]".', False),
        ("cluster", "web", 'web fails because of db, which logs "full".', None, False),
        ("logs", "web", "The top SQL is SELECT a < b & c FROM t.", "[hidden]", True),
        ("logs", "db", "The top SQL is SELECT a < b & c FROM t.", "[hidden]", False),
        ("model", "web", "A model thinks that the disk is full.", "[hidden]", False),
        (
            "changes",
            "web",
            "Deploy 1 at 09:00 UTC: It caches without a limit: 'a. B'. It has been active since 09:00 UTC.",
            "Deploy 1 at 09:00 UTC: Its diff is [hidden]. It has been active since 09:00 UTC.",
            True,
        ),
        (
            "changes",
            "db",
            "Deploy 1 at 09:00 UTC: It sets URL (x).",
            "Deploy 1 at 09:00 UTC: Its diff is [hidden].",
            False,
        ),
    ],
)
def test_a_quotation_is_shown_only_to_a_role_for_its_source(signal, service, what, for_visitor, is_of_web):
    diagnosis, hidden = diagnosis_with(what, signal, service), for_visitor or what.replace("full", "[hidden]")
    assert read_as(VISITOR, diagnosis) == (hidden, f"It failed: {hidden}")
    for_web = what if is_of_web else hidden
    assert read_as(WEB, diagnosis) == (for_web, f"It failed: {for_web}")
    assert read_as(None, diagnosis)[0] == what


@pytest.mark.parametrize(
    ("signal", "what"),
    [
        ("alerts", 'The alert "Slow" fired at 10:00 UTC: "p99 is 3 s".'),
        ("metrics", 'The metric cpu{mode="idle"} of db fell from 90% to 2%.'),
        ("changes", "Deploy 1 at 09:00 UTC: It has no diff. Latency rose from 1 s to 2 s."),
    ],
)
def test_alerts_and_measurements_stay_visible(signal, what):
    assert read_as(VISITOR, diagnosis_with(what, signal, "db"))[0] == what


LINES = st.lists(
    st.sampled_from(["MARK", '"', '"a"', "'", "(", ")", ". B", "x", "…", "at 1", "the alert", "logged", "<&>"]),
    min_size=1,
    max_size=8,
).map(" ".join)


@given(
    own=LINES,
    other=LINES,
    length=st.integers(20, 200),
    shorten=st.sampled_from([format_as_one_line, escape_markdown_sentence]),
)
def test_no_part_of_another_line_survives_quotation_marks_or_shortening(own, other, length, shorten):
    mine = f"web logged {quote_log_message(own.replace('MARK', 'mine'))} at 10:00 UTC"
    theirs = f"db logged {quote_log_message(other)} 2 times since 10:01 UTC"
    for first, second in ((mine, theirs), (theirs, mine)):
        diagnosis = diagnosis_with(theirs, repeated=shorten(f"Evidence: {first}, and {second}.", length))
        assert "MARK" not in str(read_as(VISITOR, diagnosis)) + str(read_as(WEB, diagnosis))
