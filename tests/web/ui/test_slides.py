"""`demo export`: slides and a video with the figures of /demo."""

import shutil
import subprocess

import pytest
from typer.testing import CliRunner

from incident_commander.core.settings import RECORDINGS
from incident_commander.demo.replay.recording import load_recording
from incident_commander.server.cli import build_command_line
from incident_commander.web.ui.demo.slides import FRAMES_A_SECOND, Deck
from incident_commander.web.views.reports.typesetting import typeset_pdf
from tests.web.views.reports.test_pdf import text_of

from . import recorded

pytestmark = pytest.mark.usefixtures("processes")


def export(*arguments):
    return CliRunner().invoke(build_command_line(["demo"]), ["demo", "export", *map(str, arguments)])


@pytest.mark.parametrize("file", sorted(RECORDINGS.glob("*.json")), ids=lambda file: file.stem)
def test_every_recording_gives_two_minutes_and_slides_with_its_costs_and_their_basis(file):
    recording = load_recording(file)
    deck = Deck(recording, {})
    assert sum(count for _, count in deck.frames()) == 120 * FRAMES_A_SECOND
    moments = [page["at"] for page, _ in deck.frames() if page["kind"] == "moment"]
    assert (moments[0], moments[-1], moments) == (0, 1, sorted(moments))
    slides = deck.slides()
    assert all("ssumed" in each["basis"] or "Simulated" in each["basis"] for each in slides[1:])
    assert "mid-size company" in next(each["compared"] for each in slides if each["kind"] == "result")
    (comparison,) = (each for each in slides if each["kind"] == "comparison")
    shown = [float(cell.lstrip("$").replace(",", "")) for cell in comparison["rows"][0][1:]]
    scored = recording.record.comparison
    assert shown == pytest.approx([scored.ours_usd, scored.human_usd, scored.nobody_usd], abs=0.51)
    assert typeset_pdf("slides", deck.document(slides)).startswith(b"%PDF")


@pytest.mark.usefixtures("external_programs")
def test_markup_in_a_recording_stays_text():
    words = '#panic("x") *bold* $y$'
    deck = Deck(recorded.recording().model_copy(update={"title": words}), {})
    assert words in text_of(typeset_pdf("slides", deck.document(deck.slides())))


def test_without_ffmpeg_it_says_so_and_can_still_write_the_same_slides_twice(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    refused = export("--out", tmp_path)
    assert (refused.exit_code, list(tmp_path.iterdir())) == (2, [])
    assert "apt-get install ffmpeg" in refused.output
    for folder in "ab":
        assert export("memory_leak", "--case", 6, "--no-video", "--out", tmp_path / folder).exit_code == 0
    assert (tmp_path / "a/memory_leak-6.pdf").read_bytes() == (tmp_path / "b/memory_leak-6.pdf").read_bytes()


@pytest.mark.parametrize(
    ("arguments", "said"),
    [(["leak"], "no scenario 'leak'"), (["--case", "-1"], "not a whole number"), (["--revenue", "x"], "not a number")],
)
def test_a_wrong_argument_is_named(arguments, said):
    result = export(*arguments)
    assert result.exit_code == 2
    assert said in result.output


@pytest.mark.usefixtures("external_programs")
@pytest.mark.full
@pytest.mark.skipif(not shutil.which("ffmpeg"), reason="needs ffmpeg: apt-get install ffmpeg")
def test_a_case_without_a_recording_is_run_and_its_video_lasts_two_minutes(tmp_path):
    assert export("memory_leak", "--case", 11, "--out", tmp_path).exit_code == 0
    asked = ["-show_entries", "stream=codec_name,width,height,duration", "-of", "csv=p=0"]
    probed = subprocess.run(["ffprobe", *asked, tmp_path / "memory_leak-11.mp4"], capture_output=True, check=True)
    assert probed.stdout.decode().strip() == "h264,1280,720,120.000000"
