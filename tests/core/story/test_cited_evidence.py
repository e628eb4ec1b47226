"""A message about a cause that only the model found quotes a measured line that the model cites."""

import pytest

from incident_commander.core.llm.investigation import Citation
from incident_commander.core.privacy.concealment import conceal_events
from incident_commander.core.privacy.log_access import limit_logs_to
from incident_commander.core.story.cited_evidence import describe_cited_evidence
from tests.conclusions import cause, concluded
from tests.core.story.ledgers import NO_ACTION, NOTHING, Ledger
from tests.oncall.outage import write_body

LOGGED = "cart: ERROR (0 before, 34 since; 03:11:02 to 03:14:40) shard 3 is read-only"
QUOTED = 'Evidence that the model cites: cart logged "shard 3 is read-only".'


def cite(line, source="errors and warnings"):
    return Citation(quote="the model's own excerpt", line=line, source=source, service=line.partition(":")[0])


def conclude_with(*citations, fault="bad_deploy"):
    done = concluded(cause(fault=fault))
    conclusion = done.conclusion.updated({"citations": citations, "may_quote_diffs": True})
    ledger = Ledger().diagnose(NOTHING).vote(NO_ACTION).start_model()
    ledger.write("model.finished", done.updated({"conclusion": conclusion}))
    return ledger


def describe(ledger):
    return describe_cited_evidence(ledger.record, ledger.story)


def test_a_message_quotes_the_line_about_the_blamed_service_and_nothing_from_a_diff():
    diff = cite("cart: +shard_mode = secret-value", "events on hosts, oldest first")
    body = write_body(conclude_with(diff, cite("checkout: ERROR (0 before) cart fails"), cite(LOGGED)).record)
    assert (QUOTED in body.splitlines(), "secret-value" in body, "excerpt" in body) == (True, False, False)


@pytest.mark.parametrize("source", ["events on hosts, oldest first", "host reports, from read_host", "changes", "new"])
def test_a_line_from_a_source_that_may_hold_a_file_is_never_quoted(source):
    assert describe(conclude_with(cite("cart: +shard_mode = on", source))) == ""


def test_a_metric_from_a_tool_is_quoted_without_the_models_arguments():
    ledger = conclude_with(cite("cart: error_ratio rose from 0% to 40%", "metrics, from list_metrics call Bob"))
    assert describe(ledger) == 'Evidence that the model cites: cart reported "error_ratio rose from 0% to 40%".'


def test_the_line_is_masked_and_a_confidential_cause_has_none():
    assert "hunter2" not in describe(conclude_with(cite(f"{LOGGED} password=hunter2hunter2")))
    assert describe(conclude_with(cite(LOGGED), fault="credential_compromise")) == ""


@pytest.mark.parametrize(("service", "is_shown"), [("cart", True), ("checkout", False)])
def test_a_stored_copy_of_the_message_hides_the_line_from_other_teams(service, is_shown):
    ledger = conclude_with(cite(LOGGED))
    ledger.write("update.published", {"body": describe(ledger)})
    with limit_logs_to(frozenset((service,))):
        (stored,) = conceal_events(ledger.events[-1:])
    assert ("read-only" in stored.payload["body"]) == is_shown
