"""The input field for the seed of a run, and its state."""

import secrets

import reflex as rx

_SEEDS_TO_DRAW_FROM = 10_000


class SeedState(rx.State, mixin=True):
    """The random seed of a demo run. This is a mixin for the states that compute runs.

    Attributes:
        seed_problem: The validation error for the seed. It is empty if the seed is valid.
        running: Whether a run is being computed.
    """

    seed: str = "1"
    seed_problem: str = ""
    running: bool = False


class SeedField(rx.Component):
    """A form input named `seed`.

    It shows the value of `seed`. If the viewer types a different seed, the input keeps that text until the viewer
    starts a run with it.
    """

    library = "$/public/demo.js"
    tag = "SeedField"

    field_id: rx.Var[str]
    seed: rx.Var[str]
    draw_below: rx.Var[int]
    another: rx.Var[str]
    running: rx.Var[bool]
    invalid: rx.Var[bool]


def pick_random_seed() -> int:
    """Return a random seed that is short enough to share."""
    return secrets.randbelow(_SEEDS_TO_DRAW_FROM)


def render_seed_field(name: str, state: type[SeedState], another: str = "Another seed") -> rx.Component:
    """Render the seed field, with a button that picks another random seed.

    The field has the id `<name>-seed`, and is described by the element with the id `<name>-seed-note`.
    """
    return SeedField.create(
        field_id=f"{name}-seed",
        seed=state.seed,
        draw_below=_SEEDS_TO_DRAW_FROM,
        another=another,
        running=state.running,
        invalid=state.seed_problem != "",
    )
