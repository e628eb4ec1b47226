"""Ended incidents as articles: what happened, why, what was done and proven; the same each time, without secrets."""

import json
import re
from pathlib import Path

import pytest

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.memory import Cause
from incident_commander.incidents.learning.knowledge import build_knowledge_articles, write_knowledge_articles
from incident_commander.incidents.learning.memory import LocalMemory
from incident_commander.incidents.postmortem import escape_markdown
from incident_commander.llm.setup import KnowledgeArticle
from tests.core.store.databases import Home
from tests.server.cli.test_mistakes import run

from ..serving import begun, commander, ended, handed_over, post

LABELS = {
    "alertname": "Bearer abcdefghijklm~nopqrstu of ops@example.com",
    "service": "<b>checkout</b>",
    "severity": "critical",
}


@pytest.mark.usefixtures("processes")
async def test_a_resolved_incident_is_an_article_with_cause_action_and_proof(home: Home) -> None:
    async with commander(home) as serving:
        practice = await serving.operations.start_scenario("memory_leak", 3)
        record = await ended(serving, await begun(serving, practice.id, "detect"))
        (found,), forgotten = await build_knowledge_articles(serving.database, "practice")
        assert await build_knowledge_articles(serving.database, "live") == ((), frozenset())
    assert (found.name, forgotten) == (f"{record.incident.id}.md", frozenset())
    assert record.diagnosis is not None
    lead = record.diagnosis.hypotheses[0]
    assert "A demo run, simulated." in found.text
    for part in ("## Symptoms", "## Cause", "## What was done", "## Proof", "## Learned"):
        assert part in found.text
    assert f"**Likely: {record.diagnosis.title}.** Found by the built-in checks." in found.text
    assert escape_markdown(max(lead.evidence, key=lambda each: each.weight).what, 100).removesuffix("…") in found.text
    assert "Action applied: Restart" in found.text
    assert (
        len(re.findall("- (Check passed|Safety check passed): ", found.text))
        == sum(outcome.met for outcome in record.check_outcomes)
        > 0
    )


@pytest.mark.usefixtures("processes")
async def test_text_from_outside_is_masked_and_no_markup(home: Home) -> None:
    async with commander(home) as serving:
        (incident,) = await post(serving, LABELS)
        await handed_over(serving, incident)
        await post(serving, LABELS, status="resolved")
        await ended(serving, incident)
        (found,), _ = await build_knowledge_articles(serving.database, "live")
    assert "A real incident." in found.text
    assert re.match(r"# Bearer \[hidden-\w+\] of \[hidden-\w+\] on ", found.text.replace("\\", ""))
    assert "ops@example.com" not in found.text
    # Markdown escapes the tilde, and would have cut the token in two.
    assert "nopqrstu" not in found.text
    assert "<b>" not in found.text


@pytest.mark.full
@pytest.mark.usefixtures("processes")
async def test_a_person_s_word_stands_above_and_what_is_forgotten_is_left_out(home: Home) -> None:
    async with commander(home) as serving:
        practice = await serving.operations.start_scenario("memory_leak", 3)
        incident = (await ended(serving, await begun(serving, practice.id, "detect"))).incident.id
        memory = LocalMemory(serving.database, "own")
        await memory.correct(
            incident, Cause(service=ServiceName("orders"), fault="overload"), "Ada", "the heap was flat"
        )
        (found,), _ = await build_knowledge_articles(serving.database, "practice")
        await memory.forget(incident, "Ada", "a drill")
        left, forgotten = await build_knowledge_articles(serving.database, "practice")
    assert "A person corrected the cause below: overload of orders. the heap was flat" in found.text
    assert "Ada" not in found.text
    assert (left, forgotten) == ((), frozenset({found.name}))


def test_a_folder_is_written_once_and_what_was_forgotten_is_taken_out(tmp_path: Path) -> None:
    one, two = KnowledgeArticle("inc-1.md", "# One\n"), KnowledgeArticle("inc-2.md", "# Two\n")
    folder = tmp_path / "made" / "here"
    assert write_knowledge_articles(folder, [one, two], frozenset()).new == ("inc-1.md", "inc-2.md")
    assert write_knowledge_articles(folder, [one, two], frozenset()).same == ("inc-1.md", "inc-2.md")
    again = write_knowledge_articles(
        folder, [KnowledgeArticle("inc-1.md", "# Otherwise\n")], frozenset({"inc-2.md", "inc-3.md"})
    )
    assert (again.changed, again.gone) == (("inc-1.md",), ("inc-2.md",))
    assert [path.name for path in folder.iterdir()] == ["inc-1.md"]


def test_a_file_that_is_none_of_ours_is_left_alone(tmp_path: Path) -> None:
    (tmp_path / "README.md").write_text("ours")
    write_knowledge_articles(tmp_path, [KnowledgeArticle("inc-1.md", "# One\n")], frozenset({"inc-9.md"}))
    assert (tmp_path / "README.md").read_text() == "ours"


@pytest.mark.usefixtures("processes")
def test_the_command_exports_and_says_how_many(tmp_path: Path) -> None:
    assert run(tmp_path, "migrate").returncode == 0
    done = run(tmp_path, "knowledge", "export")
    assert (done.returncode, done.stdout) == (
        0,
        "knowledge: 0 new, 0 changed, 0 the same, 0 deleted, of real incidents\n",
    )


@pytest.mark.usefixtures("processes")
def test_without_a_database_or_a_folder_the_command_says_so(tmp_path: Path) -> None:
    assert "there is no database in" in run(tmp_path, "knowledge", "export").stderr
    assert run(tmp_path, "migrate").returncode == 0
    (tmp_path / "file").write_text(json.dumps({}))
    done = run(tmp_path, "knowledge", "export", "file/under")
    assert done.returncode == 2
    assert "name another folder" in done.stderr
