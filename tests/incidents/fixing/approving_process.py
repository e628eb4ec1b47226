"""A server that approves the model's fix and hangs after the work of a stage, so that it can be killed right there.

python -m tests.incidents.fixing.approving_process FOLDER STAGE
"""

import asyncio
import sys
from datetime import UTC, datetime
from pathlib import Path

from tests.llm.model_server import model_server
from tests.llm.scripted import choosing

from ..model.test_model_investigations import ALERT, serving_with
from ..model.test_proposed_fix import LeakingMill, blaming_a_leak, requested
from ..process import hang_after
from ..serving import post


class LastingMill(LeakingMill):
    """A mill that keeps its restarts in a file, so that it outlives the server."""

    def __init__(self, folder):
        super().__init__()
        self._file = folder / "restarts"
        self._file.touch()
        self.restarts = self._file.read_text().split()
        self.fixed = datetime.fromtimestamp(self._file.stat().st_mtime, UTC) if self.restarts else None

    def restart(self, key, name):
        super().restart(key, name)
        self._file.write_text(" ".join(self.restarts))


async def main(folder, stage):
    is_first = not (folder / "restarts").exists()
    if not is_first:
        hang_after(stage, str)
    with model_server(choosing(blaming_a_leak, "Restart")) as model:
        async with serving_with(model, LastingMill(folder), folder) as serving:
            if is_first:
                (incident,) = await post(serving, ALERT)
                asked = await requested(serving)
                hang_after(stage, str)
                await serving.operations.approvals.answer(incident, asked.plan, "approved", "Ada", "")
            await asyncio.Event().wait()


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1]), sys.argv[2]))
