"""The runbooks that a model gets: by an alert's link, and by search."""

import threading
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from incident_commander.core.alert import Alert
from incident_commander.core.llm.requests import Asked, MeteredAnswer, Passage
from incident_commander.core.provenance import Provenance
from incident_commander.core.settings import BadSettings, Settings
from incident_commander.llm.investigation.runbooks import links
from incident_commander.llm.investigation.runbooks.links import RunbookSites
from incident_commander.llm.investigation.runbooks.pages import extract_page_lines
from incident_commander.llm.investigation.team_knowledge import IncidentKnowledge, TeamKnowledge
from incident_commander.llm.reasoner import LOCAL
from incident_commander.server.cli.checks.knowledge import check_knowledge_sources
from tests.http_server import QuietHandler, http_server

MARKDOWN = """---
title: Alerts
---
# Disk full
Delete old **logs**.
## Alert name: "QueueStuck"
Look at the [consumer](http://127.0.0.1/c).
```sh
# list them
kubectl logs <pod>
```
### Fix
- Restart <name>.
## <a name="other"></a>Next
| code | cause |
|---|---|
| 7 | lock |
"""
HTML = """<html><head><meta charset="koi8-r"><title>Wiki</title><script>let a = "<p>"</script></head><body>
<nav>Home</nav><div>Sidebar</div><main><h1>Очередь</h1><p>One &amp;
 <b>two</b></p><section id="step-2"><h2>Then</h2><ul><li><p>Wait</p></li></ul></section><h2>End</h2></main>Legal"""
PAGES = {
    "/ops/a.md": ("text/plain", MARKDOWN.replace("\n", "\r\n").encode("utf-16")),
    "/ops/a.html": ("text/html", HTML.encode("koi8-r")),
    "/ops/latin": ("text/html; charset=ISO-8859-1", "<p>Café €</p>".encode("cp1252")),
    "/ops/app": ("text/html", b"<div></div><script>render()</script>"),
    "/ops/a.pdf": ("application/pdf", b"%PDF"),
    "/ops/huge": ("text/plain", b"x" * (links.MAX_RUNBOOK_BYTES + 1)),
    "/open/a": ("text/plain", b"Public."),
}


@dataclass
class Wiki:
    url: str = ""
    requests: list[tuple[str, str | None]] = field(default_factory=list)

    def team(self) -> TeamKnowledge:
        prefixes = [f"{self.url}/ops", f"{self.url}/open/"]
        return TeamKnowledge.of(Settings(runbook_urls=prefixes, runbook_headers={prefixes[0]: "X-Key: hidden"}))


@pytest.fixture
def wiki() -> Iterator[Wiki]:
    found, over = Wiki(), threading.Event()

    class Handler(QuietHandler):
        def do_GET(self) -> None:
            found.requests.append((self.path, self.headers["X-Key"]))
            if self.path == "/ops/slow":
                over.wait()
            kind, body = PAGES.get(self.path, ("text/html", b"Sign in"))
            self.send_response(200 if self.path in PAGES else 302 if self.path == "/ops/moved" else 403)
            self.send_header("Content-Type", kind)
            self.send_header("Location", "/open/a?ticket=hidden")
            self.end_headers()
            self.wfile.write(body)

    with http_server(Handler) as found.url:
        yield found
        over.set()


def alert(name: str = "QueueStuck", service: str = "mailer", **annotations: str) -> Alert:
    return Alert.model_construct(
        name=name, service=service, status="firing", severity="high", labels={}, annotations=annotations
    )


async def known(team: TeamKnowledge, *alerts: Alert) -> IncidentKnowledge:
    async with team.about(Asked("diagnosis"), alerts) as found:
        assert not any(each.is_evidence for each in found.runbooks)
        return found


@pytest.mark.parametrize(
    ("path", "text"),
    [
        (
            "a.md#alert-name-queuestuck",
            '## Alert name: "QueueStuck"\nLook at the consumer.\n# list them\nkubectl logs <pod>\n### Fix\n'
            "- Restart <name>.",
        ),
        ("a.md#other", "## Next\n| code | cause\n| 7 | lock"),
        ("a.html", "# Очередь\nOne & two\n## Then\n- Wait\n## End"),
        ("a.html#step-2", "## Then\n- Wait"),
        ("latin", "Café €"),
    ],
)
async def test_a_linked_section_is_read_as_text(wiki: Wiki, path: str, text: str) -> None:
    found = await known(wiki.team(), alert(runbook_url=f"{wiki.url}/ops/{path}"))
    assert ("\n".join(found.runbooks[0].lines), found.problems) == (text, ())


async def test_without_the_section_the_page_is_read_from_the_top(wiki: Wiki) -> None:
    found = await known(wiki.team(), alert(runbook_url=f"{wiki.url}/ops/a.md#gone"))
    assert found.runbooks[0].lines[:2] == ["# Disk full", "Delete old logs."]
    assert "has no section #gone" in found.problems[0]


async def test_a_header_goes_only_to_its_prefix_and_a_link_is_read_once(wiki: Wiki) -> None:
    private, public = alert(runbook_url=f"{wiki.url}/ops/latin"), alert(runbook=f"{wiki.url}/open/a")
    await known(wiki.team(), private, private, public)
    assert sorted(wiki.requests) == [("/open/a", None), ("/ops/latin", "hidden")]


async def test_no_link_is_read_by_default_or_for_practice(wiki: Wiki) -> None:
    linking = alert(runbook_url=f"{wiki.url}/ops/a.md?key=hidden")
    (problem,) = (await known(TeamKnowledge.of(Settings()), linking)).problems
    assert (
        problem == f"The runbook {wiki.url}/ops/a.md was not read, because it is not below a prefix in IC_RUNBOOK_URLS."
    )
    async with wiki.team().about(Asked("diagnosis", practice=True), [linking]):
        assert wiki.requests == []


@pytest.mark.parametrize(
    "rest",
    [
        *("/ops-secrets", "/", "/ops/../admin", "/ops/%2e%2E/admin", "/ops/.%252e/admin", "/ops/..;/admin"),
        *("/ops/x%2f..%2f..%2fadmin", "/ops/x\\..\\..\\admin", "/ops/%c0%ae%c0%ae/admin", "/ops/.\t./admin"),
        *(".other.invalid/ops/a", "@other.invalid/ops/a", ":8443/ops/a", "/ops%2Fa", "/x?/ops/", "/ops/" + "a" * 2000),
    ],
)
def test_a_prefix_covers_only_what_is_below_it(rest: str) -> None:
    sites = RunbookSites.of(Settings(runbook_urls=["https://wiki.invalid/ops"]))
    assert sites.allows("https://WIKI.invalid:443/ops/v1..2/My page?id=7#top")
    assert not sites.allows(f"https://wiki.invalid{rest}")
    assert not any(map(sites.allows, ("http://wiki.invalid/ops/a", "https://ana@wiki.invalid/ops/a")))


@pytest.mark.parametrize(
    ("path", "reason"),
    [
        ("moved", "it redirects to /open/a, and redirects are not followed"),
        ("private", "the server answered with status 403. Check IC_RUNBOOK_HEADERS"),
        ("huge", "it is larger than 2 MiB"),
        ("a.pdf", "its type is application/pdf"),
        ("app", "the page has no text without JavaScript"),
    ],
)
async def test_an_unreadable_runbook_is_reported_as_a_problem(wiki: Wiki, path: str, reason: str) -> None:
    found = await known(wiki.team(), alert(runbook_url=f"{wiki.url}/ops/{path}"))
    assert (found.runbooks, len(wiki.requests)) == ((), 1)
    assert reason in found.problems[0]


async def test_reading_a_slow_wiki_times_out(wiki: Wiki, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(links, "READ_SECONDS", 0.1)
    found = await known(wiki.team(), alert(runbook_url=f"{wiki.url}/ops/slow"))
    assert not found.runbooks
    assert "0.1 seconds" in found.problems[0]


@given(st.lists(st.sampled_from(["<![x", "<h1>", "</main>", "<main>", "<pre>", "<a id=a>", "&#0;", "<", "a", "\n"])))
def test_malformed_pages_give_no_empty_lines(parts: list[str]) -> None:
    for kind in ("text/html", "text/markdown"):
        assert all(extract_page_lines("".join(parts).encode(), kind, "no-such-charset", "a")[0])


@pytest.mark.parametrize(
    "wrong",
    [
        {"runbook_urls": ["wiki.invalid/ops"]},
        {"runbook_urls": ["https://*.invalid/"]},
        {"runbook_urls": ["https://ana:hidden@wiki.invalid/"]},
        {"runbook_headers": {"https://wiki.invalid/": "X-Key: hidden"}},
        {"runbook_urls": ["https://wiki.invalid/"], "runbook_headers": {"https://wiki.invalid/": "Bearer hidden"}},
    ],
)
def test_invalid_settings_are_refused_without_revealing_their_secret(wrong: dict[str, object]) -> None:
    with pytest.raises(BadSettings, match="IC_RUNBOOK_") as raised:
        TeamKnowledge.of(Settings(**wrong))
    assert "hidden" not in str(raised.value)


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    (tmp_path / "alerts.md").write_text(
        "# HighErrorRate\n## Meaning\nRequests fail.\n## Fix\n```sh\n# undo it\nhelm rollback\n```\n"
        "# Certificates\nRenew it if the error rate of the service is high, or the queue grows.\n"
    )
    (tmp_path / "payments.md").write_text("Call the bank.\n")
    return tmp_path


@pytest.mark.parametrize(
    ("name", "service", "titles"),
    [
        ("HighErrorRate", "cart", ["alerts: HighErrorRate: Meaning", "alerts: HighErrorRate: Fix"]),
        ("LatencyTooHigh", "payments-service", ["payments"]),
        ("QueueStuck", "mail-service", []),
        ("Error", "api", []),
    ],
)
async def test_a_model_gets_only_runbooks_about_its_alert(
    folder: Path, name: str, service: str, titles: list[str]
) -> None:
    found = await known(TeamKnowledge.of(Settings(runbooks_dir=folder)), alert(name, service))
    assert [each.name.removeprefix("runbook ") for each in found.runbooks] == titles


async def test_a_model_can_search_the_runbooks_but_not_cite_them_as_evidence(folder: Path) -> None:
    (tool,) = (await known(TeamKnowledge(folder=folder))).tools
    found = await tool.run({"query": "how to do the rollback"})
    assert (tool.name, found.is_evidence) == ("search_runbooks", False)
    assert found.lines == ["# alerts: HighErrorRate: Fix", "```sh", "# undo it", "helm rollback", "```"]
    assert (await known(TeamKnowledge())).tools == ()


@dataclass(frozen=True)
class Base:
    provenance: Provenance

    async def retrieve(self, asked: Asked, query: str, limit: int) -> MeteredAnswer[tuple[Passage, ...]]:
        passages = (Passage(title="Holidays", text="Ask HR."), Passage(title="Mail", text="Drain a stuck queue."))
        return MeteredAnswer(passages, self.provenance)


async def test_the_knowledge_base_adds_related_passages_and_its_failure_is_a_problem() -> None:
    team = TeamKnowledge(Base(Provenance(kind="live", source="loopback")))
    assert [each.name for each in (await known(team, alert())).runbooks] == ["runbook Mail"]
    failed = await known(replace(team, knowledge_base=Base(LOCAL)), alert())
    assert failed.runbooks == ()
    assert failed.problems[0].startswith("The knowledge base could not be searched")


async def test_a_models_search_gets_nothing_from_the_knowledge_base_that_lacks_its_keywords() -> None:
    (tool,) = (await known(TeamKnowledge(Base(Provenance(kind="live", source="loopback"))))).tools
    assert (await tool.run({"query": "queues"})).lines == ["# Mail", "Drain a stuck queue."]
    assert (await tool.run({"query": "a certificate"})).lines == []


def test_doctor_shows_the_sources_of_runbooks(folder: Path) -> None:
    settings = Settings(ai="aws", runbooks_dir=folder, runbook_urls=["https://wiki.invalid/ops/"])
    assert [(row.name, row.result) for row in check_knowledge_sources(settings)] == [
        ("runbooks", "valid"),
        ("runbook links", "untested"),
    ]
    assert check_knowledge_sources(Settings()) == ()
