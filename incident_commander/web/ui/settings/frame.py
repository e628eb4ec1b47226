"""The layout that all parts of Settings share: the list of parts beside the part that is open."""

from typing import NamedTuple

import reflex as rx

from incident_commander.core.health import SETUP_PATH
from incident_commander.web.views.pages.address import PATHS, TABS

from ..components.chrome import render_page
from ..components.icons import render_icon
from ..ops.connection import render_connection_status


class _Part(NamedTuple):
    label: str
    icon: str
    href: str


def _build_tab_part(tab: str, icon: str) -> _Part:
    return _Part(TABS["settings"][tab], icon, f"{PATHS['settings']}?tab={tab}")


_GROUPS = {
    "Fixes": (_build_tab_part("trust", "shield-check"), _build_tab_part("dry-runs", "history")),
    "Analysis": (_build_tab_part("agents", "bot"), _build_tab_part("memory", "brain"), _build_tab_part("ai", "zap")),
    "Installation": (
        _Part("Setup", "list-checks", SETUP_PATH),
        _Part("System health", "heart-pulse", PATHS["system"]),
        _Part("Demo scenarios", "flask-conical", PATHS["practice"]),
    ),
}


def render_settings_frame(current: str, *content: rx.Component, sections: rx.Component | None = None) -> rx.Component:
    """Render a part of Settings.

    Args:
        current: The address of the part.
        sections: Links to the sections of the part. They are listed below its name.
    """

    def render_part(part: _Part) -> rx.Component:
        is_open = rx.cond(current == part.href, "page", "false")
        link = rx.el.a(render_icon(part.icon), part.label, href=part.href, aria_current=is_open)
        return rx.el.li(link, sections) if sections is not None and current == part.href else rx.el.li(link)

    groups = (
        rx.fragment(rx.el.p(title, aria_hidden="true"), rx.el.ul(*map(render_part, parts), aria_label=title))
        for title, parts in _GROUPS.items()
    )
    parts = rx.el.nav(*groups, class_name="settings-parts", aria_label="Settings")
    return render_page(
        rx.el.div(parts, rx.el.div(*content), class_name="settings"),
        current=PATHS["settings"],
        status=render_connection_status(),
    )
