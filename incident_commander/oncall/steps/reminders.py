"""Repeats the earlier steps of a route while a later step waits, so that an urgent alert always has a next page.

The reminders are an escalation of their own, so they never move the time at which the waiting step pages. It has the
same start as the route's escalation, and an answer to a reminder counts as an answer to that escalation.
"""

from dataclasses import replace

from ..routes.routing import Chain
from .holds import StepHold

REMINDER = "reminder "
"""The prefix of the key of a route's reminders. The route's own key follows."""


def build_reminder_chain(chain: Chain, hold: StepHold) -> Chain:
    """Return a chain in which nothing is held, and only the steps before the waiting one have recipients."""
    steps = tuple(step if number < hold.options.number else () for number, step in enumerate(chain.steps, 1))
    return replace(chain, steps=steps, next_steps=(), options=())
