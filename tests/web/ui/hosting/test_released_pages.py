"""A release's wheel serves the pages that it contains."""

import gzip

import pytest
from starlette.testclient import TestClient

from incident_commander.web.ui.hosting import build
from incident_commander.web.ui.hosting.static import StaticPages


@pytest.fixture
def released(tmp_path, monkeypatch):
    monkeypatch.setattr(build, "RELEASED_PAGES", folder := tmp_path / "released")
    folder.mkdir()
    return folder


def test_they_are_used_without_hashing_the_source_or_writing_anything(released, tmp_path, monkeypatch):
    monkeypatch.delattr(build, "hash_build_inputs")
    modified_at = released.stat().st_mtime_ns
    assert build.ensure_pages_built(tmp_path / "cache") == released
    assert (list(tmp_path.iterdir()), released.stat().st_mtime_ns) == ([released], modified_at)


def test_separately_hosted_pages_get_a_build_of_their_own(released, tmp_path, monkeypatch):
    monkeypatch.setattr(build, "hash_build_inputs", lambda *_: "own")
    folder = build.locate_pages_folder(tmp_path / "cache", {"REFLEX_API_URL": "https://api.example.com"})
    assert folder == tmp_path / "cache/pages/own"


@pytest.mark.parametrize("encoding", ["gzip", "identity"])
def test_their_compressed_files_are_served_under_a_sub_path(tmp_path, encoding):
    (tmp_path / "demo").mkdir()
    files = {"demo/index.html": "empty", "demo/first-screen.html": f"{build.BASE_PLACEHOLDER}/ops", "app.js": "run()"}
    for name, text in files.items():
        (tmp_path / f"{name}.gz").write_bytes(gzip.compress(text.encode()))
    pages = StaticPages(tmp_path, "/ic", lambda _: None, first_screens=True)
    browser = TestClient(pages, headers={"Accept-Encoding": encoding})
    assert [browser.get(path).text for path in ("/demo", "/demo?seed=1", "/app.js")] == ["/ic/ops", "empty", "run()"]
    assert browser.get("/app.js").headers["content-type"].startswith("text/javascript")
