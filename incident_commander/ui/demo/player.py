"""The state of the player on /demo, which moves through the simulated time of a run."""

import asyncio
import math
import time

import reflex as rx

from ..reflex_internals import is_connected
from .frames import Frame, Played

FRAME_SECONDS = 0.25
"""The wall-clock time between two frames."""
SIMULATED_SECONDS_A_SECOND = 60.0
"""The number of simulated seconds that are played in one real second at speed 1."""
SPEEDS = (1, 2, 4, 8, 16)


class PlayerState(rx.State):
    """The viewer's playback position in the run, and the figures at that position.

    This state is separate from DemoState, so that each frame redraws only a small part of the page.

    Attributes:
        position: The playback position, in simulated seconds since the start.
        at: The playback position as a fraction of the whole run, in [0, 1].
        speed: Simulated minutes per second.
    """

    position: float = 0.0
    at: float = 0.0
    playing: bool = False
    speed: int = 8
    frame: Frame = Frame()
    _played: Played | None = None
    _turn: int = 0

    @rx.event(background=True)
    async def play(self) -> None:
        """Start playback from the current position, or from the beginning if the run has played to the end.

        Playback stops when the viewer pauses it or leaves the page.
        """
        async with self:
            if self._played is None:
                return
            self._turn += 1
            turn = self._turn
            token, session = self.router.session.client_token, self.router.session.session_id
            self.playing = True
            if self.position >= self._played.seconds:
                move(self, 0.0)
        before = time.monotonic()
        while True:
            await asyncio.sleep(FRAME_SECONDS)
            async with self:
                if self._turn != turn or self._played is None:
                    return
                if not is_connected(token) or self.router.session.session_id != session:
                    self.playing = False
                    return
                now = time.monotonic()
                move(self, self.position + (now - before) * self.speed * SIMULATED_SECONDS_A_SECOND)
                before = now
                if self.position >= self._played.seconds:
                    self.playing = False
                    return

    @rx.event()
    def pause(self) -> None:
        _stop(self)

    @rx.event()
    def step(self) -> None:
        """Go to the next event and pause."""
        _stop(self)
        if self._played is not None:
            move(self, self._played.next_moment(self.position))

    @rx.event()
    def to_the_end(self) -> None:
        """Go to the end and pause."""
        _stop(self)
        if self._played is not None:
            move(self, self._played.seconds)

    @rx.event()
    def seek(self, seconds: float) -> None:
        """Move to the given playback position. Invalid values are ignored."""
        try:
            moment = float(seconds)
        except (TypeError, ValueError):
            return
        if math.isfinite(moment):
            move(self, moment)

    @rx.event()
    def choose_speed(self, speed: int) -> None:
        """Set the playback speed. Values that are not in SPEEDS are ignored."""
        if speed in SPEEDS:
            self.speed = int(speed)


def load(player: PlayerState, played: Played | None, *, seconds: float | None = None) -> None:
    """Load a run into the player.

    Args:
        seconds: The position at which to pause. If None, the player keeps its position and continues playing.
    """
    player._played = played
    if played is None:
        _stop(player)
        player.position, player.at, player.frame = 0.0, 1.0, Frame()
        return
    if seconds is not None:
        _stop(player)
    move(player, player.position if seconds is None else seconds)


def move(player: PlayerState, seconds: float) -> None:
    """Move the player to `seconds` after the start, clamped to the length of the run."""
    played = player._played
    if played is None:
        return
    player.position = min(max(0.0, seconds), played.seconds)
    player.at = round(player.position / played.seconds, 5) if played.seconds else 1.0
    player.frame = played.frame(player.position)


def _stop(player: PlayerState) -> None:
    player._turn += 1
    player.playing = False
