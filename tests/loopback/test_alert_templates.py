"""The real Icinga 2 and the script engine of Zabbix send what the quick tests of the templates post."""

import json
import shutil

import pytest

from .template_senders import RECORDING, from_icinga, from_zabbix


@pytest.mark.full
@pytest.mark.parametrize(
    ("sender", "program", "run"), [("icinga", "icinga2", from_icinga), ("zabbix", "zabbix_js", from_zabbix)]
)
def test_the_real_program_sends_what_was_recorded(tmp_path, sender, program, run):
    if shutil.which(program) is None:
        pytest.skip(f"{program} is not installed; scripts/test --full installs it")
    assert run(tmp_path) == json.loads(RECORDING.read_text())[sender]
