"""Form fields for choosing which fault to inject into each agent."""

from collections.abc import Callable, Iterable, Mapping, Sequence

import reflex as rx
from reflex.event import EventSpec

from incident_commander.core.base import Value
from incident_commander.core.fixes.ballot import VOTERS, Voter
from incident_commander.core.fixes.voter_faults import VoterFault
from incident_commander.core.texts.wording import format_as_label
from incident_commander.fixes.consensus.faults import FAULT_KINDS
from incident_commander.fixes.consensus.rule import load_quorum_rule
from incident_commander.web.views.vote.faults import FAULT_EFFECTS, HONEST, describe_fault_tolerance

CHOICES: tuple[str, ...] = (HONEST, *FAULT_KINDS)
"""The options for an agent."""


class AgentFaultRow(Value):
    """One agent and its fault. `fault` is HONEST or the name of a fault, and `does` describes that choice."""

    voter: str
    label: str
    fault: str
    does: str


class NoSuchFault(ValueError):
    """Raised when an agent or fault does not exist. The message lists the valid names."""


def build_agent_fault_rows(chosen: Mapping[Voter, str]) -> list[AgentFaultRow]:
    """Return the five agents with the options chosen for them."""
    return [
        AgentFaultRow(
            voter=voter,
            label=format_as_label(voter),
            fault=chosen.get(voter, HONEST),
            does=FAULT_EFFECTS[chosen.get(voter, HONEST)],
        )
        for voter in VOTERS
    ]


def render_agent_fault_fields(
    agents: Sequence[AgentFaultRow],
    options: Iterable[tuple[str, str]],
    choose: Callable[[str, str], EventSpec],
    *,
    prefix: str,
    name: str,
    written_anew: int,
    disabled: bool,
) -> rx.Component:
    """Render a selection field for each agent. Each option is a pair of a value and its label.

    Args:
        choose: A function that returns the event to send, given an agent and the option that was chosen.
        prefix, name: The fields have the ids `<prefix>-<agent>` and the names `<name>-<agent>`.
        written_anew: A counter that increases whenever the server fills the fields. Each increase makes the browser
            show the new values.
    """

    def field(row: AgentFaultRow) -> rx.Component:
        field_id = f"{prefix}-{row.voter}"
        return rx.el.li(
            rx.el.label(row.label, html_for=field_id),
            rx.el.select(
                *(rx.el.option(text, value=value) for value, text in options),
                id=field_id,
                name=f"{name}-{row.voter}",
                default_value=row.fault,
                on_change=lambda value: choose(row.voter, value),
                key=f"{row.voter}-{written_anew}",
                aria_describedby=f"{field_id}-does",
            ),
            rx.el.p(row.does, id=f"{field_id}-does", class_name="trial-does"),
            data_voter=row.voter,
            data_fault=row.fault,
        )

    return rx.el.fieldset(
        rx.el.legend("Agents"), rx.el.ul(rx.foreach(agents, field), class_name="trial-agents"), disabled=disabled
    )


def parse_voter_name(name: object) -> Voter:
    """Return the voter with that name.

    Raises:
        NoSuchFault: There is no voter with that name.
    """
    found = next((voter for voter in VOTERS if voter == name), None)
    if found is None:
        raise NoSuchFault(f"There is no agent {str(name)[:40]!r}; there are {', '.join(VOTERS)}.")
    return found


def parse_voter_fault(name: object) -> VoterFault | None:
    """Return the fault with that name, or None for HONEST.

    Raises:
        NoSuchFault: There is no fault with that name.
    """
    if name == HONEST:
        return None
    found = next((kind for kind in FAULT_KINDS if kind == name), None)
    if found is None:
        raise NoSuchFault(f"There is no fault {str(name)[:40]!r}; choose {HONEST}, {', '.join(FAULT_KINDS)}.")
    return found


def describe_faulty_agents_effect(faulty: int) -> str:
    """Describe how the given number of faulty agents affects a decision."""
    line = load_quorum_rule()
    if not faulty:
        return f"All {line.n} agents are honest. A plan needs {line.required} votes."
    said, honest = describe_fault_tolerance(line, faulty), line.n - faulty
    if faulty <= line.f:
        return f"{said} The {honest} honest agents can still decide."
    return (
        f"{said} A plan needs {line.required} votes, and the honest agents can cast only {honest}. The vote may "
        "fail, and a plan that wins it should not be trusted."
    )
