"""Combines images into a video with ffmpeg."""

import shutil
import subprocess
import tempfile
from collections.abc import Iterable
from pathlib import Path

_PLAYED_RATE = 10
"""The frame rate of the output file. Some players reject lower rates."""
_PATIENCE_SECONDS = 600


class NoVideo(Exception):
    """Raised when ffmpeg is missing or fails. The message gives the reason."""


def require_ffmpeg() -> str:
    """Return the path of ffmpeg. Raises NoVideo."""
    found = shutil.which("ffmpeg")
    if found is None:
        raise NoVideo("the video needs ffmpeg, which is not on PATH; install it (Debian: apt-get install ffmpeg)")
    return found


def encode_video(frames: Iterable[bytes], frames_a_second: int) -> bytes:
    """Encode equally sized PNG frames as an H.264 MP4 file without audio. Raises NoVideo."""
    with tempfile.TemporaryDirectory(prefix="incident-commander-video-") as folder:
        out = Path(folder) / "video.mp4"
        command = [
            require_ffmpeg(), "-v", "error", "-f", "image2pipe", "-c:v", "png", "-framerate", str(frames_a_second),
            "-i", "-", "-vf", f"format=yuv420p,fps={_PLAYED_RATE}", "-c:v", "libx264", "-preset", "veryfast",
            "-crf", "20", "-movflags", "+faststart", str(out),
        ]  # fmt: skip
        try:
            ended = subprocess.run(command, input=b"".join(frames), capture_output=True, timeout=_PATIENCE_SECONDS)
        except (OSError, subprocess.TimeoutExpired) as error:
            raise NoVideo(f"ffmpeg did not run to its end: {error}") from error
        if ended.returncode:
            said = ended.stderr.decode(errors="replace").strip()[-500:]
            raise NoVideo(f"ffmpeg ended with {ended.returncode}: {said}")
        return out.read_bytes()
