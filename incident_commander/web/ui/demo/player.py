"""The state of the player on /demo, which moves through the simulated time of a run."""

import asyncio
import math
import time

import reflex as rx

from ..reflex_internals import is_connected
from .frames import Frame, Played

FRAME_SECONDS = 0.25
"""The wall-clock time between two frames."""


class PlayerState(rx.State):
    """The viewer's playback position in the run, and the figures at that position.

    This state is separate from DemoState, so that each frame redraws only a small part of the page.

    Attributes:
        position: The playback position, in simulated seconds since the start.
        at: The playback position as a fraction of the whole run, in [0, 1].
        playback_seconds: The same position in seconds of playback, which the slider shows.
        cued: Whether the run is ready to start by itself. The browser decides whether and when it does.
    """

    position: float = 0.0
    at: float = 0.0
    playing: bool = False
    playback_seconds: float = 0.0
    cued: bool = False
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
            self.playing, self.cued = True, False
            if self.position >= self._played.seconds:
                move_player(self, 0.0)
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
                move_player(self, self._played.pace.simulated_seconds(self.playback_seconds + now - before))
                before = now
                if self.position >= self._played.seconds:
                    self.playing = False
                    return

    @rx.event()
    def pause(self) -> None:
        pause_player(self)

    @rx.event()
    def to_the_end(self) -> None:
        """Go to the end and pause."""
        pause_player(self)
        if self._played is not None:
            move_player(self, self._played.seconds)

    @rx.event()
    def seek(self, seconds: float) -> None:
        """Move to the given second of playback. Invalid values are ignored."""
        try:
            moment = float(seconds)
        except TypeError, ValueError:
            return
        if math.isfinite(moment) and self._played is not None:
            move_player(self, self._played.pace.simulated_seconds(moment))


def load_player(player: PlayerState, played: Played | None) -> None:
    """Load a run into the player, and cue it at its beginning."""
    pause_player(player)
    player._played = played
    player.position, player.at, player.playback_seconds, player.frame = 0.0, 0.0, 0.0, Frame()
    player.cued = played is not None
    move_player(player, 0.0)


def reprice_run(player: PlayerState, played: Played) -> None:
    """Replace the run with the same run at other prices, without interrupting playback."""
    player._played = played
    move_player(player, player.position)


def move_player(player: PlayerState, seconds: float) -> None:
    """Move the player to `seconds` after the start, clamped to the length of the run."""
    played = player._played
    if played is None:
        return
    player.position = min(max(0.0, seconds), played.seconds)
    player.at = round(player.position / played.seconds, 5) if played.seconds else 1.0
    player.playback_seconds = played.pace.playback_seconds(player.position)
    player.frame = played.frame(player.position)


def pause_player(player: PlayerState) -> None:
    """Pause playback. A cued run no longer starts by itself."""
    player._turn += 1
    player.playing, player.cued = False, False
