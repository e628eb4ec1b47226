"""Tracks a run that is computed for one viewer: its progress so far, and whether the viewer is still connected."""

import logging
import time
from collections.abc import AsyncGenerator, Callable

from incident_commander.demo.replay.recording import Recording

from ..views.progress import ProgressReport, Step
from ..views.vote.model import VoteView
from .components.seed import SeedState
from .reflex_internals import is_connected
from .viewers import stream_while_wanted

log = logging.getLogger(__name__)

AWAY_SECONDS = 5.0
"""How long a viewer can be disconnected before their run is stopped. The delay allows for a page reload."""
TELL_SECONDS = 0.25
"""The minimum wall-clock time between two progress updates."""
LINES = 6
"""The number of recent progress lines that are shown."""

STEP_WORDS: dict[Step, str] = {
    "start": "Starting a demo company",
    "company": "Simulating the time up to the first alert",
    "detect": "Looking for abnormal metrics",
    "diagnose": "Finding the cause",
    "predict": "Predicting what breaks next",
    "propose": "Proposing fixes",
    "deliberate": "Five agents vote",
    "authorise": "Checking the policy",
    "execute": "Acting",
    "verify": "Checking that it worked",
    "communicate": "Notifying people",
    "learn": "Comparing with an engineer and with nobody",
    "record": "Saving the run",
}


class Presence:
    """Tracks whether a viewer is connected. Short interruptions, such as a page reload, are ignored."""

    def __init__(self, token: str) -> None:
        self._token = token
        self._seen = time.monotonic()

    def lasts(self) -> bool:
        """Return whether the viewer is connected or has been disconnected for less than AWAY_SECONDS. Call this method
        regularly.
        """
        now, here = time.monotonic(), is_connected(self._token)
        self._seen = now if here else self._seen
        return here or now - self._seen < AWAY_SECONDS


class ThrottledProgress:
    """The progress of a run, with a limit on how often it is sent to the browser.

    Attributes:
        share: How much of the run is done, in [0, 100].
        rounds: The rounds of voting so far.
    """

    def __init__(self) -> None:
        self.step = ""
        self.share = 0.0
        self.lines: list[str] = []
        self.rounds: list[VoteView] = []
        self._told = 0.0

    def hear(self, progress: ProgressReport) -> bool:
        """Add a progress report, and return whether the browser should get an update now."""
        self.lines = [*self.lines, progress.text][-LINES:]
        self.step = progress.text if progress.stage == "queue" else STEP_WORDS[progress.stage]
        self.share = round(100 * (progress.share or 0.0), 1)
        if progress.vote is not None:
            self.rounds = [each for each in self.rounds if each.round < progress.vote.round] + [progress.vote]
        now = time.monotonic()
        if now - self._told < TELL_SECONDS:
            return False
        self._told = now
        return True


class FollowedRun(SeedState, mixin=True):
    """A mixin for the states that compute a demo run for their viewer and show its progress.

    Attributes:
        problem: The reason why a run failed, or an empty string.
        step: The current step of the run, as text. `share` is the progress in percent.
        written_anew: A counter that increases whenever the server fills the form fields. Each increase makes the
            browser show the new values.
    """

    scenario: str = ""
    problem: str = ""
    step: str = ""
    share: float = 0
    lines: list[str] = []
    written_anew: int = 0
    _turn: int = 0

    async def _follow_run(
        self, turn: int, subject: str, start: Callable[[], AsyncGenerator[ProgressReport | Recording]]
    ) -> tuple[Recording | None, str]:
        """Show a run's progress until it ends, the viewer leaves or another turn begins.

        Args:
            subject: How the log names the run.

        Returns:
            The recording, if the run produced one, and the reason why the run failed, if it did.
        """
        progress, presence = ThrottledProgress(), Presence(self.router.session.client_token)

        async def is_wanted() -> bool:
            async with self:
                return self._turn == turn and presence.lasts()

        recording = None
        try:
            async for item in stream_while_wanted(start(), is_wanted):
                if isinstance(item, Recording):
                    recording = item
                elif progress.hear(item):
                    async with self:
                        if self._turn == turn:
                            self._show_progress(progress)
        except Exception as error:  # show any error to the viewer, and enable the controls again
            log.exception("%s did not come to its end", subject)
            return recording, f"The run failed: {error}"
        return recording, "" if recording else "The run was stopped because the page was closed. Run it again."

    def _show_progress(self, progress: ThrottledProgress) -> None:
        self.step, self.share, self.lines = progress.step, progress.share, list(progress.lines)
