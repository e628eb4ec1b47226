"""`incident-commander demo export`: exports a run of the Demo page as slides and as a video."""

import asyncio
from pathlib import Path
from typing import Annotated

import typer

from incident_commander.core.settings import read_settings
from incident_commander.core.terminal.exits import exit_with_message
from incident_commander.demo.replay.recording import Recording, UnreadableRecording
from incident_commander.demo.simulator import load_scenarios
from incident_commander.web.ui.demo.address import DemoUrlParameters, choose_default_scenario, read_address
from incident_commander.web.ui.demo.slides import FRAMES_A_SECOND, Deck
from incident_commander.web.views.recording.demo_runs import DemoRuns, RunFailed
from incident_commander.web.views.recording.folder import RecordingsFolder
from incident_commander.web.views.reports.typesetting import typeset_files, typeset_pdf
from incident_commander.web.views.reports.video import NoVideo, encode_video, require_ffmpeg

from .output import write_file

app = typer.Typer(no_args_is_help=True)

_PIXELS_PER_INCH = 96
"""The resolution that turns slides of 960 by 540 points into images of 1280 by 720 pixels."""


@app.command()
def export(
    scenario: Annotated[str, typer.Argument(help="A name from `scenario list`. [default: the same as on /demo]")] = "",
    case: Annotated[
        str,
        typer.Option(
            "--case",
            "--seed",
            help="The case number. If it has no recording, it is run first. [default: the same as on /demo]",
        ),
    ] = "",
    out: Annotated[Path, typer.Option(help="The folder to write to. It is created if needed.")] = Path(),
    revenue: Annotated[str, typer.Option(help="Your revenue per hour, in USD.")] = "",
    incidents: Annotated[str, typer.Option(help="How many incidents you have per year.")] = "",
    video: Annotated[bool, typer.Option(help="Also write the video, which needs ffmpeg.")] = True,
) -> None:
    """Export a run of /demo as PDF slides and as a two-minute video."""
    given = {"scenario": scenario, "case": case, "revenue": revenue, "incidents": incidents}
    names = [each.name for each in load_scenarios()]
    address = read_address({name: value for name, value in given.items() if value}, names)
    if address.problems:
        raise typer.BadParameter(" ".join(address.problems))
    try:
        if video:
            require_ffmpeg()
        recording = asyncio.run(_recording(address, names))
        deck, name = Deck(recording, address.figures), f"{recording.run.scenario}-{recording.run.seed}"
        write_file(out / f"{name}.pdf", typeset_pdf("slides", deck.document(deck.slides())))
        typer.echo(f"wrote {out / name}.pdf")
        if video:
            write_file(out / f"{name}.mp4", _video(deck))
            typer.echo(f"wrote {out / name}.mp4")
    except NoVideo as error:
        exit_with_message(f"{error}; --no-video writes only the slides")
    except (RunFailed, UnreadableRecording) as error:
        exit_with_message(f"nothing was written: {error}", 1)


async def _recording(address: DemoUrlParameters, scenarios: list[str]) -> Recording:
    """Return the run that /demo shows at this address."""
    folder = RecordingsFolder(read_settings().recordings_dir)
    cards = [card for card in await folder.playable() if card.scenario in scenarios]
    scenario = address.scenario or choose_default_scenario(scenarios, [card.scenario for card in cards])
    for card in cards:
        if card.scenario == scenario and address.case in (None, card.seed):
            return await folder.open(card.name)
    case = 1 if address.case is None else address.case
    typer.echo(f"running {scenario}, case {case}", err=True)
    (recording,) = [each async for each in DemoRuns().run(scenario, case) if isinstance(each, Recording)]
    return recording


def _video(deck: Deck) -> bytes:
    pages, counts = zip(*deck.frames(), strict=True)
    pictures = typeset_files("slides", deck.document(pages), _PIXELS_PER_INCH)
    frames = (picture for picture, count in zip(pictures, counts, strict=True) for _ in range(count))
    return encode_video(frames, FRAMES_A_SECOND)
