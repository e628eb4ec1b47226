"""Parses and builds /demo URLs. A URL contains everything that is needed to reproduce the page."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from urllib.parse import urlencode

from incident_commander.demo.simulator.assumptions import may_be_chosen

from .assumptions import OWN_FIGURES, format_assumed_figure, parse_figure

CASE_LIMIT = 2**32
OPENING_SCENARIO = "ddos_attack"
"""The scenario that the page opens with. Its cause and its fix need no technical knowledge to follow."""
_MAX_PROBLEMS = 5
_WHOLE_NUMBER = re.compile(r"[0-9]{1,10}")


@dataclass(slots=True)
class DemoUrlParameters:
    """The valid parameters of a /demo URL.

    Attributes:
        figures: The viewer's figures and assumptions, by name.
        at_seconds: The position at which playback is paused, or None to play the run.
        problems: One message for each parameter that was ignored.
    """

    scenario: str = ""
    case: int | None = None
    figures: dict[str, float] = field(default_factory=dict)
    at_seconds: int | None = None
    present: bool = False
    problems: list[str] = field(default_factory=list)

    def query(self) -> str:
        """Return the query string for the run and its figures.

        The browser adds the playback position and the presentation mode.
        """
        parts = {"scenario": self.scenario, "case": "" if self.case is None else str(self.case)}
        parts |= {name: format_assumed_figure(value) for name, value in sorted(self.figures.items())}
        return urlencode({name: value for name, value in parts.items() if value})


def read_address(parameters: Mapping[str, str], scenarios: Sequence[str]) -> DemoUrlParameters:
    """Parse the parameters of an address. Invalid parameters keep their defaults and are listed in `problems`."""
    address = DemoUrlParameters()
    for name, value in parameters.items():
        try:
            _read_parameter(address, name, value, scenarios)
        except ValueError as error:
            address.problems.append(f"{name[:40]}: {error}")
    if "scenario" in parameters and not address.scenario:
        address.case, address.at_seconds = None, None  # they belong to the unknown scenario
    del address.problems[_MAX_PROBLEMS:]
    return address


def choose_default_scenario(scenarios: Sequence[str], recorded: Sequence[str | None]) -> str:
    """Return the scenario to show if the address names none. A scenario that has a recording is preferred."""
    playable = (name for name in (OPENING_SCENARIO, *recorded) if name and name in recorded and name in scenarios)
    return next(playable, scenarios[0])


def parse_case(text: str) -> int | None:
    """Parse a case number, which is the seed of a run. Return None if the text is empty.

    Raises:
        ValueError: The text is not a whole number below CASE_LIMIT.
    """
    digits = text.strip()
    if not digits:
        return None
    if not _WHOLE_NUMBER.fullmatch(digits) or int(digits) >= CASE_LIMIT:
        raise ValueError(f"The case number {digits[:40]!r} is not a whole number from 0 to {CASE_LIMIT - 1}.")
    return int(digits)


def _read_parameter(address: DemoUrlParameters, name: str, value: str, scenarios: Sequence[str]) -> None:
    if name == "scenario":
        if value not in scenarios:
            raise ValueError(f"There is no scenario {value[:40]!r}; choose one of {', '.join(scenarios)}.")
        address.scenario = value
    elif name in ("case", "seed"):
        address.case = parse_case(value)
    elif name == "at":
        if not _WHOLE_NUMBER.fullmatch(value):
            raise ValueError(f"{value[:40]!r} is not a time. Give whole seconds since the start of the incident.")
        address.at_seconds = int(value)
    elif name == "present":
        if value not in ("0", "1"):
            raise ValueError(f"{value[:40]!r} is neither 0 nor 1.")
        address.present = value == "1"
    elif name in (*OWN_FIGURES, *may_be_chosen()):
        address.figures[name] = parse_figure(name, value)
    elif not name.startswith("utm_"):  # mail programs add these to links
        raise ValueError("This page has no such setting; check its spelling.")
