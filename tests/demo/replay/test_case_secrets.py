"""An exported case holds no secret, in whichever text it was, and ordinary texts stay as they are."""

from dataclasses import replace
from pathlib import Path

import pytest

from incident_commander.core.telemetry import Gap, LogRecord
from incident_commander.incidents.export.case_secrets import hide_case_secrets
from incident_commander.telemetry.case_folder import write_case
from tests.telemetry.case_folder.test_reading import ORDERS, live_case
from tests.telemetry.case_folder.test_writing import assert_same

SECRET = "s3cr3tV4lue9xyz"


@pytest.mark.parametrize(
    "form",
    [
        "password={}",
        "redis://:{}@cache:6379",
        "https://app:{}@db/x",
        "GET /hook?id=1&token={}",
        '+SECRET_KEY = "{}"',
        'up{{token=~"{}"}}',
        "Authorization: Basic {}",
        '{{\\"client_secret\\":\\"{}\\"}}',
        "https://hooks.slack.com/services/T0/B0/{}",
    ],
)
def test_a_secret_is_in_no_file(tmp_path: Path, form: str) -> None:
    case, text = live_case(tmp_path / "one"), form.format(SECRET)
    seen, pairs = case.observations, (("url", text), ("db.password", SECRET))
    series = replace(seen.metrics[0], metric=text, help=text, instance=text, source=text)
    leaking = replace(
        seen,
        metrics=(series,),
        instances=(series,),
        discovered=(series,),
        alerts=(replace(seen.alerts[0], text=text, labels=pairs, expression=text, series=series),),
        logs=(LogRecord(seen.onset_hint, ORDERS, "ERROR", text, pairs),),
        traces=(replace(seen.traces[0], name=text, attributes=pairs),),
        changes=tuple(change.updated({"detail": text, "summary": text}) for change in seen.changes),
        gaps=(Gap(signal="logs", reason=text, remedy=text),),
    )
    alert = case.alert.updated({"summary": text, "other": pairs})
    write_case(tmp_path / "out", hide_case_secrets(replace(case, alert=alert, observations=leaking)))
    assert [path.name for path in (tmp_path / "out").rglob("*.*") if SECRET in path.read_text()] == []


def test_texts_without_a_secret_are_unchanged(tmp_path: Path) -> None:
    seen = live_case(tmp_path).observations
    lines = ("invalid token: signature expired", "max_tokens=4096", "password authentication failed for user app")
    seen = replace(seen, logs=tuple(LogRecord(seen.onset_hint, ORDERS, "ERROR", line) for line in lines))
    assert_same(seen, hide_case_secrets(seen))
