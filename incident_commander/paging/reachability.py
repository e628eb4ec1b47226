"""Finds the routes on which an urgent alert would reach nobody now, and checks whether the fallback would work."""

from collections.abc import Collection, Iterable
from dataclasses import dataclass
from datetime import datetime

from ..domain.alert import URGENT
from ..domain.texts.messages import some_of
from ..domain.texts.wording import counted
from .decisions.fallback import admins, fallback_chain, needed_channels, on_call
from .routes.routing import Chain, Recipient, RouteCriteria, Routing

REACHES_NOBODY = "Urgent alerts cannot reach the people on call"
_MOST_NAMED = 3


@dataclass(frozen=True, slots=True)
class LostRoutes:
    """The routes that reach nobody.

    Attributes:
        numbers: Their positions in the routes file.
        stand_ins: The people who would be paged instead for the first of them, and whose channels are not failing.
    """

    numbers: tuple[int, ...]
    stand_ins: tuple[str, ...]

    @property
    def description(self) -> str:
        """Sentences that say what is wrong, what happens to an alert, and what to do."""
        more = f" or on {counted(len(self.numbers) - 1, 'other route')}" if len(self.numbers) > 1 else ""
        routes = f"route {self.numbers[0]}{more}"
        instead = "No admin and nobody else on call can be reached either."
        if self.stand_ins:
            instead = f"They page {some_of(self.stand_ins, _MOST_NAMED)} instead."
        return f"{REACHES_NOBODY}: nobody on {routes} has a working channel. {instead} Add or repair a channel."


def lost_routes(routing: Routing, failing: Collection[str], now: datetime) -> LostRoutes | None:
    """Return the routes for urgent alerts whose channels are all missing or `failing`, or None if there are none.

    A mute is not lost, because it is meant to reach nobody.
    """
    lost: dict[int, Chain] = {}
    for number, route in enumerate(routing.file.routes if routing.file else (), 1):
        is_for_urgent = route.severities is None or any(each in URGENT for each in route.severities)
        if is_for_urgent and not route.mutes and route.applies_at(now):
            chain = routing.chain(route, now)
            if needed_channels(routing, route, chain, now).issubset(failing):
                lost[number] = chain
    if not lost:
        return None
    chain = lost[min(lost)]
    steps = (*chain.steps, *fallback_chain(routing, chain, RouteCriteria("critical"), now).steps)
    return LostRoutes(tuple(lost), _working((each for step in steps for each in step), failing))


def has_fallback(routing: Routing, failing: Collection[str], now: datetime) -> bool:
    """Return whether a page would reach a person even if its own route reached nobody."""
    if lost := lost_routes(routing, failing, now):
        return bool(lost.stand_ins)
    return bool(_working((*admins(routing), *on_call(routing, now)), failing))


def _working(recipients: Iterable[Recipient], failing: Collection[str]) -> tuple[str, ...]:
    people = (each for each in recipients if each.is_person)
    return tuple(dict.fromkeys(each.name for each in people if any(name not in failing for name in each.channels)))
