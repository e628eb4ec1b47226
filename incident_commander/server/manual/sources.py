"""Prepares the files in `docs/` for Zensical.

This module generates the navigation, so the pages can stay plain Markdown and need no hand-written list of pages. It
also adds a page for each file outside `docs/` that the manual links to.
"""

import json
import posixpath
import re
from pathlib import Path

from incident_commander.core.settings import PACKAGE

_HERE = Path(__file__).parent
_CODE_OR_LINK = re.compile(
    r"^ *(?P<fence>`{3,})(?s:.*?)^ *(?P=fence)|`[^`\n]+`"
    r"|\[(?P<text>[^\[\]]*)\]\((?P<path>(?![a-z]+:)[^()#\s]+)(?P<anchor>#[^()\s]*)?\)",
    re.MULTILINE,
)
"""Matches Markdown links and code. Code is matched so that link-like text inside it can be skipped."""
_IMAGES = (".png", ".svg", ".jpg", ".gif")


class ManualSources:
    """Everything that the site is built from.

    Args:
        top: The folder that contains `docs/`.

    Attributes:
        files: The content of each file of the Zensical project, by its path.
        missing: A message for each link to a missing file outside `docs/`. For example, an installed
            package does not include the tests. Such a link is replaced by its text.
    """

    def __init__(self, top: Path) -> None:
        self._top = top
        self.missing: list[str] = []
        self.files = {
            path.relative_to(top).as_posix(): path.read_bytes()
            for path in sorted((top / "docs").rglob("*"))
            if path.suffix in (".md", *_IMAGES)
        }
        pages = {name: content.decode() for name, content in self.files.items() if name.endswith(".md")}
        for name, markdown in pages.items():
            self.files[name] = self._relinked(name, markdown).encode()
        configuration = (_HERE / "zensical.toml").read_text().replace("nav = []", f"nav = {_navigation(pages)}")
        self.files["zensical.toml"] = configuration.encode()
        self.files["docs/manual.css"] = (_HERE / "manual.css").read_bytes()
        self.files["docs/favicon.svg"] = (top / "assets/favicon.svg").read_bytes()

    def _relinked(self, page: str, markdown: str) -> str:
        """Return the text of a page with its links rewritten to point into the site."""

        def relink(link: re.Match[str]) -> str:
            if not link["path"]:
                return link[0]
            target = _resolve_link(page, link["path"])
            if not target.startswith("docs/") and not self._add_outside_file(target):
                self.missing.append(f"{page} links to {target}, which does not exist")
                return f"{link['text']} (`{target}` in the repository)"
            path = posixpath.relpath(_in_site(target), posixpath.dirname(_in_site(page)))
            return f"[{link['text']}]({path}{link['anchor'] or ''})"

        return _CODE_OR_LINK.sub(relink, markdown)

    def _add_outside_file(self, target: str) -> bool:
        """Add a page that shows a file or lists a folder. Return False if the target does not exist."""
        path = (PACKAGE.parent if target.startswith(f"{PACKAGE.name}/") else self._top) / target
        name = _in_site(target)
        if target.startswith("..") or not path.exists():
            return False
        if name in self.files:
            return True
        self.files[name] = b""  # two Markdown files may link to each other
        if path.suffix in _IMAGES:
            self.files[name] = path.read_bytes()
        elif path.suffix == ".md":
            self.files[name] = self._relinked(target, path.read_text(encoding="utf-8")).encode()
        else:
            entries = (each.name for each in sorted(path.glob("[!._]*")))
            text = "\n".join(entries) if path.is_dir() else path.read_text(encoding="utf-8")
            page = f"---\nsearch:\n  exclude: true\n---\n# `{target}`\n\n``````{path.suffix[1:]}\n{text}\n``````\n"
            self.files[name] = page.encode()
        return True


def _navigation(pages: dict[str, str]) -> str:
    """Return the navigation as TOML.

    Each folder is a section. Its pages are listed in the order in which the index page links to them.
    """

    def linked(index: str) -> list[str]:
        links = _CODE_OR_LINK.finditer(pages.get(index, ""))
        return [index, *(_resolve_link(index, link["path"]) for link in links if link["path"])]

    def section(folder: str) -> list[str]:
        order = dict.fromkeys([*linked(f"docs/{folder}/index.md"), *linked("docs/index.md"), *pages])
        return [page.removeprefix("docs/") for page in order if page in pages and page.startswith(f"docs/{folder}/")]

    menu = [
        {"Overview": "index.md"},
        {"Tutorials": section("tutorials")},
        {"How-to guides": [*section("how-to"), {"Running in production": section("running")}]},
        {"Concepts": section("concepts")},
        {"Integrations": section("integrations")},
        {"Reference": section("reference")},
        {"Development": section("development")},
    ]
    return json.dumps(menu, separators=(", ", " = "))


def _resolve_link(page: str, path: str) -> str:
    return posixpath.normpath(posixpath.join(posixpath.dirname(page), path))


def _in_site(target: str) -> str:
    """Convert a path in the repository to the corresponding path in the Zensical project."""
    if target.startswith("docs/"):
        return target
    # Zensical skips hidden files, and would make a README the index of its folder.
    name = f"docs/source/{target}".replace("/.", "/dot-").replace("README", "read-me")
    return name if name.endswith((".md", *_IMAGES)) else f"{name}.md"
