"""Runs a command that stops after it has written a change of the configuration, before that is committed."""

import asyncio
from pathlib import Path

from incident_commander.core.configuration.editor import SectionEditor
from incident_commander.server.cli import main

if __name__ == "__main__":
    record = SectionEditor.record

    async def record_and_stall(editor, unit, *arguments, **options):
        await record(editor, unit, *arguments, **options)
        await unit.flush()
        await asyncio.to_thread(Path("written").touch)
        await asyncio.Event().wait()

    SectionEditor.record = record_and_stall
    main()
