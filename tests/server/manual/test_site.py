"""The manual is built as a site, and the server serves it even if that fails."""

import shutil
import threading

import httpx
import pytest
from starlette.applications import Starlette

from incident_commander.core.settings import Settings
from incident_commander.server.manual import route
from incident_commander.server.manual.build import build_site, ensure_manual_built
from incident_commander.server.manual.moved import MOVED_PAGES
from incident_commander.server.manual.sources import ManualSources
from incident_commander.web.ui.components.help import TOPICS
from incident_commander.web.ui.hosting.cache import BuildFailed
from tests.running import REPOSITORY

pytestmark = pytest.mark.usefixtures("processes")


@pytest.fixture
def top(tmp_path):
    """A checkout with a manual of three pages."""
    top = tmp_path / "checkout"
    (top / "docs/how-to").mkdir(parents=True)
    (top / "assets").mkdir()
    shutil.copy(REPOSITORY / "assets/favicon.svg", top / "assets")
    (top / "proxy.cfg").write_text("timeout 620s")
    (top / "docs/index.md").write_text("# Manual\n\n[Paging](how-to/paging.md#whos-on-call--when)\n")
    (top / "docs/how-to/paging.md").write_text("# Paging\n\n## Who's on call & when\n\n[Example](../../proxy.cfg)\n")
    (top / "docs/how-to/approvals.md").write_text("# Approvals\n\n`[not a link](../../nothing)`\n")
    return top


def client_of(top, cache, **settings):
    app = Starlette(routes=[route.ManualRoute(Settings(cache_dir=cache, **settings), top)])
    return httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://127.0.0.1")


@pytest.mark.parametrize("has_site", [True, False], ids=["built", "plain"])
async def test_every_link_of_the_pages_leads_to_its_page_and_heading(tmp_path, monkeypatch, has_site):
    monkeypatch.setattr(route, "WAIT_SECONDS", 300)
    if not has_site:
        (tmp_path / "cache").write_text("a file is in the way")
    async with client_of(REPOSITORY, tmp_path / "cache") as client:
        for address in TOPICS.values():
            page, _, anchor = address.partition("#")
            answer = await client.get(f"/manual/{page}")
            assert answer.status_code == 200, address
            assert not anchor or f'id="{anchor}"' in answer.text, address
            assert ("could not be built. The server's log says why" in answer.text) != has_site


@pytest.mark.parametrize(
    ("link", "message"),
    [("gone.md", "page does not exist"), ("how-to/paging.md#gone", "anchor does not exist"), ("../gone.cfg", "gone")],
)
def test_a_broken_link_fails_the_strict_build(top, tmp_path, link, message):
    (top / "docs/index.md").write_text(f"# Manual\n\n[Broken]({link})\n")
    with pytest.raises(BuildFailed, match=message):
        build_site(ManualSources(top), tmp_path / "site", strict=True)


async def test_the_site_has_new_pages_linked_files_and_search_below_a_sub_path(top, tmp_path, monkeypatch):
    monkeypatch.setattr(route, "WAIT_SECONDS", 300)
    async with client_of(top, tmp_path / "cache", public_url="https://tools.example.com/sub") as client:
        assert (await client.get("/manual")).headers["location"] == "./manual/"
        assert 'how-to/approvals.html"' in (await client.get("/manual/")).text
        paging = await client.get("/manual/how-to/paging.html")
        assert 'id="whos-on-call--when"' in paging.text
        assert 'href="../source/proxy.cfg.html"' in paging.text
        assert "script-src 'self'" in paging.headers["content-security-policy"]
        assert "620s" in (await client.get("/manual/source/proxy.cfg.html")).text
        assert "Approvals" in (await client.get("/manual/search.json")).text
        unknown = await client.get("/manual/gone.html")
        assert (unknown.status_code, 'href="/sub/manual/"' in unknown.text) == (404, True)


def test_an_installed_package_builds_without_the_linked_files_and_only_once(top, tmp_path):
    (top / "proxy.cfg").unlink()
    site = ensure_manual_built(tmp_path / "cache", top)
    assert "Example (<code>proxy.cfg</code> in the repository)" in (site / "how-to/paging.html").read_text()
    shutil.rmtree(tmp_path / "cache/tools")  # as in the container image
    assert ensure_manual_built(tmp_path / "cache", top) == site
    assert not (tmp_path / "cache/tools").exists()


async def test_pages_can_be_read_while_the_site_is_being_built(top, tmp_path, monkeypatch):
    finish = threading.Event()
    (tmp_path / "index.html").write_text("the site")
    monkeypatch.setattr(route, "WAIT_SECONDS", 0)
    monkeypatch.setattr(route, "ensure_manual_built", lambda *_: finish.wait(60) and tmp_path)
    (top / "secret.md").write_text("# Not in the manual")
    async with client_of(top, tmp_path / "cache") as client:
        page = (await client.get("/manual/")).text
        assert "being prepared" in page
        assert 'href="how-to/paging.html#whos-on-call--when"' in page
        for path in ("gone.html", "%2e%2e/secret.html", f"{'a' * 300}.html"):
            assert (await client.get(f"/manual/{path}")).status_code == 404
        finish.set()
        monkeypatch.setattr(route, "WAIT_SECONDS", 300)
        assert (await client.get("/manual/")).text == "the site"


@pytest.mark.parametrize("has_site", [True, False], ids=["built", "plain"])
async def test_the_old_address_of_a_moved_page_leads_to_the_new_page(top, tmp_path, monkeypatch, has_site):
    monkeypatch.setattr(route, "WAIT_SECONDS", 300)
    monkeypatch.setitem(MOVED_PAGES, "old/pager.md", "how-to/paging.md")
    if has_site:
        site = ensure_manual_built(tmp_path / "cache", top)
        assert "url=../how-to/paging.html" in (site / "old/pager.html").read_text()
    else:
        (tmp_path / "cache").write_text("a file is in the way")
    async with client_of(top, tmp_path / "cache") as client:
        answer = await client.get("/manual/old/pager.html", follow_redirects=True)
    assert (answer.status_code, answer.url.path) == (200, "/manual/how-to/paging.html")


def test_every_moved_page_is_gone_and_its_new_page_exists():
    for old, new in MOVED_PAGES.items():
        assert not (REPOSITORY / "docs" / old).exists()
        assert (REPOSITORY / "docs" / new).is_file()
