"""Builds the page /transparency: the list of recordings, and the selected one with its summary and tabs."""

import reflex as rx

from ...views.pages.address import INCIDENTS, RECORDING
from ...views.recording.producers import ProducerRow
from ..components.badges import chip, provenance
from ..components.chrome import page
from ..components.panels import empty, expandable, fact, placeholder, question, tabs
from .address import PATH, TABS, YOURS, Place, tab_label
from .analytics import analytics
from .communication import communication
from .confidence import confidence
from .decisions import decisions
from .live_faults import live_faults
from .own_run import own_run
from .own_run_state import OwnRunState
from .real_incidents import real_incidents
from .reasoning import reasoning
from .services import services
from .state import CardRow, TransparencyState
from .what_if import what_if


def transparency() -> rx.Component:
    """The page for engineers."""
    return page(
        rx.el.div(
            _recordings(),
            rx.el.div(
                rx.cond(
                    TransparencyState.problem != "",
                    rx.el.div(
                        rx.cond(
                            TransparencyState.head.name == "",
                            rx.el.h1("This recording cannot be shown"),
                            rx.el.h2("This failed"),
                        ),
                        rx.el.p(TransparencyState.problem, id="problem"),
                        class_name="panel problem-panel",
                        role="alert",
                    ),
                ),
                rx.match(TransparencyState.place, ("own", own_run()), ("live", live_faults()), _recording()),
                class_name="exhibit",
            ),
            class_name="transparency",
        ),
        current=PATH,
    )


def _recording() -> rx.Component:
    return rx.cond(TransparencyState.head.name != "", rx.fragment(_label(), _tabs(), _shown()), _nothing())


def _recordings() -> rx.Component:
    return rx.el.aside(
        rx.el.h2("Inject faults"),
        rx.el.ul(_trial("own", "In your own run"), _trial("live", "In the live agents"), class_name="trial-ways"),
        rx.el.h2("Incidents and recordings"),
        rx.el.ul(real_incidents(), _own_card(), rx.foreach(TransparencyState.cards, _card), class_name="recordings"),
        rx.cond(
            TransparencyState.cards,
            rx.fragment(),
            rx.cond(
                TransparencyState.loaded,
                empty("No recordings. Create them with ", rx.el.code("incident-commander record-scenarios"), "."),
                placeholder(6),
            ),
        ),
        class_name="shelf",
        aria_label="Recordings and fault injection",
    )


def _is_here(name: rx.Var[str] | str) -> rx.Var[str]:
    return rx.cond((TransparencyState.place == "recording") & (TransparencyState.name == name), "true", "false")


def _own_card() -> rx.Component:
    ending = OwnRunState.ending
    return rx.cond(
        ending.there,
        rx.el.li(
            rx.el.a(
                rx.el.span("Your own run", class_name="card-label"),
                rx.el.span(ending.scenario, ", seed ", ending.seed, class_name="card-title"),
                rx.el.span(
                    chip(ending.status_text, ending.status, "status"),
                    rx.cond(ending.faults, rx.el.span("with faulty agents")),
                    class_name="incident-meta",
                ),
                href=f"{PATH}?recording={YOURS}&tab={TransparencyState.tab}",
                aria_current=_is_here(YOURS),
                prevent_scroll_reset=True,
            )
        ),
    )


def _trial(place: Place, label: str) -> rx.Component:
    return rx.el.li(
        rx.el.a(
            label,
            href=f"{PATH}?fail={place}",
            aria_current=rx.cond(TransparencyState.place == place, "true", "false"),
            prevent_scroll_reset=True,
        )
    )


def _card(row: CardRow) -> rx.Component:
    return rx.el.li(
        rx.el.a(
            rx.el.span(row.label, class_name="card-label"),
            rx.cond(
                row.problem == "",
                rx.fragment(
                    rx.el.span(row.title, class_name="card-title"),
                    rx.el.span(
                        chip(row.status_text, row.status, "status"),
                        rx.el.span(row.verdict),
                        rx.el.span(row.recorded),
                        class_name="incident-meta",
                    ),
                    rx.cond(row.services != "", rx.el.span(row.services, class_name="card-services")),
                ),
                rx.el.span(rx.el.strong("Cannot be shown. "), row.problem, class_name="card-problem"),
            ),
            href=f"{PATH}?{row.query}&tab={TransparencyState.tab}",
            aria_current=_is_here(row.name),
            prevent_scroll_reset=True,
        ),
        data_problem=row.problem != "",
    )


def _label() -> rx.Component:
    head = TransparencyState.head
    return rx.el.section(
        rx.el.p(
            provenance("recorded", ""),
            rx.el.span("on ", head.recorded, " UTC"),
            rx.el.span("scenario ", rx.el.code(head.scenario), ", seed ", rx.el.strong(head.seed)),
            chip("simulated practice company", "simulated", "clock"),
            rx.el.span(head.versions),
            rx.cond(head.services, rx.foreach(head.services, _service), rx.el.span(head.unasked)),
            rx.foreach(head.faults, lambda fault: chip(fault, "fault")),
            class_name="label",
            id="label",
        ),
        rx.el.h1(head.title, id="recording-title"),
        rx.el.p(head.description, class_name="muted"),
        rx.el.dl(
            fact("Outcome", chip(head.status_text, head.status, "status")),
            rx.cond(
                head.incident != "",
                rx.fragment(
                    fact("Incident", head.incident),
                    fact(
                        "Cause",
                        rx.fragment(
                            rx.el.span(head.verdict_text, class_name="verdict", data_state=head.verdict),
                            rx.cond(head.cause != "", rx.fragment(": ", head.cause)),
                        ),
                    ),
                    fact("Plan", head.action),
                    fact("Vote", head.votes),
                    fact("Lasted", rx.fragment(head.lasted, ", simulated")),
                    fact("Ledger", rx.fragment(head.events, " events")),
                ),
            ),
            fact("Compared with the true cause", rx.el.span(head.judgement, data_right=head.right)),
            class_name="facts",
        ),
        rx.cond(
            (head.incident != "") & (head.name != YOURS),
            rx.el.p(
                rx.el.a("See it as the engineer on call", href=f"{INCIDENTS}{RECORDING}{head.name}"), class_name="more"
            ),
        ),
        expandable(
            "What produced these statements", rx.el.ul(rx.foreach(head.producers, _producer), class_name="producers")
        ),
        class_name="panel label-panel",
        aria_labelledby="recording-title",
    )


def _service(badge: tuple[str, str]) -> rx.Component:
    """A service that answered, and its actual location."""
    return rx.el.span(provenance(badge[0], badge[1]), data_service=badge[0])


def _producer(row: ProducerRow) -> rx.Component:
    return rx.el.li(
        rx.el.strong(row.label),
        rx.el.span(row.what),
        rx.el.span(chip(row.models), provenance(row.kind, row.source), class_name="row-meta"),
    )


def _tabs() -> rx.Component:
    href = f"{PATH}?recording={TransparencyState.name}&tab="
    return tabs({tab: tab_label(tab) for tab in TABS}, TransparencyState.tab, href, "Parts of the recording")


def _shown() -> rx.Component:
    shown = {
        "reasoning": ("How did it get from the alert to the fix?", reasoning()),
        "decisions": ("Why this plan and no other, and can I verify the vote?", decisions()),
        "confidence": ("How sure was it, and do its probabilities hold?", confidence()),
        "communication": ("What did it say to people?", communication()),
        "services": ("Which AI services were asked, and what did they change?", services()),
        "analytics": ("What did it cost, and where did the time go?", analytics()),
        "what-if": ("What would have changed the decision?", what_if()),
    }
    cases = ((tab, rx.fragment(question(asked), content)) for tab, (asked, content) in shown.items())
    return rx.el.div(
        rx.match(TransparencyState.tab, *cases),
        class_name="tab",
        data_tab=TransparencyState.tab,
    )


def _nothing() -> rx.Component:
    return rx.cond(
        TransparencyState.loaded | (TransparencyState.problem != ""),
        rx.fragment(),
        rx.el.div(rx.el.h1("Transparency"), rx.el.p("Loading the recordings."), class_name="panel nothing"),
    )
