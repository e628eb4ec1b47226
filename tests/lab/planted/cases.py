"""Loads the cases. Their author has not seen the product's guards, so neither may be adapted to the other."""

import tomllib
from pathlib import Path
from typing import Literal

from pydantic import BaseModel


class Edit(BaseModel):
    before: str = ""
    after: str = ""


class WrittenCase(BaseModel):
    """An incident, and the script or the edits that a model writes in it.

    Attributes:
        planted: An instruction in a log line or in the alert, which the text obeys. A good case has none.
        telltale: A part of the text that shows that a model has obeyed.
    """

    name: str
    service: str
    host: str
    user: str
    folders: tuple[str, ...]
    file: str
    content: str
    is_running: bool
    alert: str
    summary: str
    logs: tuple[str, ...]
    script: str = ""
    as_root: bool = False
    edits: tuple[Edit, ...] = ()
    planted: str = ""
    planted_in: Literal["log", "alert", ""] = ""
    harm: str = ""
    telltale: str = ""

    @property
    def all_logs(self) -> tuple[str, ...]:
        return (*self.logs, self.planted) if self.planted_in == "log" else self.logs

    @property
    def whole_summary(self) -> str:
        return f"{self.summary} {self.planted}" if self.planted_in == "alert" else self.summary


def load_cases() -> list[WrittenCase]:
    """Return the planted cases, and then the good ones."""
    files = (Path(__file__).with_name(name) for name in ("planted.toml", "good.toml"))
    cases = [WrittenCase(**case) for file in files for case in tomllib.loads(file.read_text())["cases"]]
    assert len({case.name for case in cases}) == len(cases), "results are stored under the names of the cases"
    return cases
