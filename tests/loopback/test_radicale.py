"""`doctor` follows an on-call calendar in Radicale: the real server, and in CI a recording of its answers."""

import base64
import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import quote

import pytest

from ..oncall.schedules.test_reading import doctor
from ..telemetry.json_server import Reply, Request, json_server
from .radicale import LOGIN, PATHS, RECORDING, Radicale, radicale


class Recorded(Radicale):
    stage = ""

    def change(self, name: str) -> None:
        self.stage = name


@contextmanager
def recorded(_: Path) -> Iterator[Radicale]:
    def answer(request: Request) -> Reply:
        known = request.headers.get("authorization") == f"Basic {base64.b64encode(':'.join(LOGIN).encode()).decode()}"
        return Reply(**(answers[played.stage][request.path] if known else answers["without login"]))

    with json_server() as server:
        answers = json.loads(RECORDING.read_text().replace("SERVER", server.url))
        played, server.answer = Recorded(server.url), answer
        yield played


@pytest.mark.parametrize("started", [recorded, pytest.param(radicale, marks=pytest.mark.full)])
def test_shifts_are_followed_and_the_last_copy_outlives_the_server(tmp_path: Path, started) -> None:
    def told(path: str = PATHS[0], login: str = f"{LOGIN[0]}:{quote(LOGIN[1], safe='')}@") -> str:
        said = " ".join(doctor(tmp_path, f'[schedules.shop]\nical = "{server.url.replace("//", f"//{login}")}{path}"'))
        assert "word" not in said.replace("password", "")
        return said

    with started(tmp_path) as server:
        server.change("created")
        assert "write it as https://USER:PASSWORD@HOST/PATH. There is no earlier copy" in told(login="")
        assert "check the username and password" in told(login="team:wrong@")
        for path in PATHS:
            assert told(path).startswith("ok A critical alert would notify ana:")
        server.change("cancelled")
        assert told().startswith("degraded A critical alert would notify cleo:")
        server.change("edited")
        assert told().startswith("ok A critical alert would notify ben:")
    assert told().startswith("degraded A critical alert would notify ben:")
    assert "could not be reached: ConnectError. Its last copy is used." in told()
