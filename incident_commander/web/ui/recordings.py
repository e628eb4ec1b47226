"""The services of /demo and /transparency, which work without the incident response and its database."""

from dataclasses import dataclass, field

from incident_commander.demo.replay.counterfactuals import Counterfactuals

from ..views.recording.demo_runs import DemoRuns
from ..views.recording.folder import RecordingsFolder


@dataclass(frozen=True, slots=True)
class Recordings:
    """Provides demo runs in separate processes, stored recordings, and variations of those recordings.

    Processes are started only when they are first used.
    """

    demo_runs: DemoRuns
    folder: RecordingsFolder
    counterfactuals: Counterfactuals = field(default_factory=Counterfactuals)

    def close(self) -> None:
        """Stop the processes that all viewers share."""
        self.counterfactuals.close()
