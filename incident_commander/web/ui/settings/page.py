"""Builds /ops/settings, which shows what the agents may do and how well they perform."""

import reflex as rx

from incident_commander.web.views.pages.address import PATHS, TABS

from ..components.badges import render_chip
from ..dashboard.agents import render_agents_tab
from ..ops import controls
from ..ops.ai import render_ai_panel
from ..ops.frame import render_live_content, render_page_title
from ..ops.state import LiveState
from .allowed_fixes import render_allowed_fixes
from .backtest import render_dry_runs
from .frame import render_settings_frame
from .memory import render_memory_panels


def render_settings_page() -> rx.Component:
    """Render the part of Settings that the address names. Warnings about the agents are shown in every part."""
    title = rx.match(LiveState.tab, *TABS["settings"].items(), "Settings")
    content = render_live_content(
        render_page_title(title, rx.cond(LiveState.trust, _render_whether_fixes_run())),
        controls.render_fault_warning(),
        controls.render_quarantined_voters(),
        rx.match(
            LiveState.tab,
            ("dry-runs", render_dry_runs()),
            ("agents", render_agents_tab()),
            ("memory", render_memory_panels()),
            ("ai", render_ai_panel()),
            _render_fixes(),
        ),
    )
    return render_settings_frame(f"{PATHS['settings']}?tab=" + LiveState.tab, content)


def _render_fixes() -> rx.Component:
    return rx.fragment(render_allowed_fixes(), rx.cond(LiveState.trust, controls.render_trust_levels()))


def _render_whether_fixes_run() -> rx.Component:
    real = LiveState.real_actions
    blocked = render_chip("No fixes on real systems", title=real.blocked)
    return rx.cond(
        LiveState.kill_switch.on,
        render_chip("Actions stopped", "unmet", "status"),
        rx.cond(real.blocked != "", blocked, render_chip("Fixes may run", "met", "status")),
    )
