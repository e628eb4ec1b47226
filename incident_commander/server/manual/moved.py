"""The pages that were moved or merged into another page. Their old addresses redirect to the new ones."""

import posixpath

MOVED_PAGES: dict[str, str] = {
    "how-to/dashboard.md": "how-to/find-incidents.md",
    "how-to/demo-page.md": "how-to/practice.md",
}
"""The new path of each page by its old path, both relative to `docs/`."""


def build_redirects() -> dict[str, str]:
    """Return each page's new address by its old path in the site. It is relative, so it also works behind a proxy."""
    return {
        f"{old.removesuffix('.md')}.html": f"{posixpath.relpath(new, posixpath.dirname(old)).removesuffix('.md')}.html"
        for old, new in MOVED_PAGES.items()
    }
