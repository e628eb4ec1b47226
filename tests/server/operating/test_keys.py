"""All keys can come from one setting."""

import json
from pathlib import Path

import pytest

from incident_commander.core.settings import Settings
from incident_commander.server.composition import build_commander
from incident_commander.server.operating.keys import load_voter_public_keys

from .commands import Command

SECRET = "a secret of more than thirty-two characters"


@pytest.mark.usefixtures("processes")
def test_existing_key_files_can_be_replaced_by_the_setting(command: Command, history: dict[str, str]) -> None:
    secret = command("secret-key", **history)[1]
    bare = {"IC_DATABASE_URL": history["IC_DATABASE_URL"], "IC_SECRET_KEY": secret}
    assert command("ledger", "verify", **bare)[0] == 0
    assert command("certificate", "keys", **bare) == command("certificate", "keys", **history)
    assert not Path(".data").exists()
    assert "written with another key" in command("doctor", **{**bare, "IC_SECRET_KEY": SECRET})[1]
    assert "does not match the keys in" in command("doctor", **history, IC_SECRET_KEY=SECRET)[1]


def test_a_secret_gives_each_voter_its_own_key_also_from_a_file(command: Command) -> None:
    Path("secret").write_text(f"{SECRET}\r\n")
    keys = command("certificate", "keys", IC_SECRET_KEY=SECRET)
    assert len(set(json.loads(keys[1]).values())) == 5
    assert command("certificate", "keys", IC_SECRET_KEY=f"file:{Path('secret').resolve()}") == keys
    assert command("certificate", "keys", IC_SECRET_KEY=f"{SECRET}.") != keys


@pytest.mark.parametrize("voters", ["together", pytest.param("processes", marks=pytest.mark.full)])
@pytest.mark.usefixtures("processes")
def test_no_private_key_is_written(tmp_path: Path, voters: str) -> None:
    settings = Settings(data_dir=tmp_path, secret_key=SECRET, voters=voters)
    assert build_commander(settings).voters.public_keys() == load_voter_public_keys(settings)
    assert not list(tmp_path.rglob("*.pem"))
