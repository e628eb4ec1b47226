"""A service that is split or joined is paged, muted, silenced and protected as it was in version 0.4."""

import json
from pathlib import Path

import pytest

from .renamed_services.decisions import decisions_about
from .renamed_services.systems import SYSTEMS

pytestmark = pytest.mark.usefixtures("long_computation")

RELEASED = json.loads((Path(__file__).with_name("renamed_services") / "version_0_4.json").read_text())
ALSO_FOR_NEW_NAMES = {"route pages", "route pages a warning", "rule denies", "rule asks", "maintenance asks"}
"""What can only page more people or restrict an action also applies under the service's other names."""
SECOND_ROUTE = {"route leaves it to the default"}
"""An urgent alert also takes the route for the name in its labels, which version 0.4 skipped for a discovered name."""
SEPARATED = {("proxied", "cart"): "cart-db", ("proxied, backend stated", "cart"): "cart-db"}
SEPARATED |= {("processes", "jobs-redis"): "sessions"}
"""Version 0.4 took these alerts' programs for another one. That one's rules now cover only actions on itself."""


@pytest.mark.parametrize("name", SYSTEMS)
async def test_every_configured_name_decides_what_it_decided_in_version_0_4(name, tmp_path):
    for alert, now in (await decisions_about(SYSTEMS[name], tmp_path)).items():
        before = RELEASED[name][alert]
        for question in before.keys() - {"service"}:
            names, expected = set(now[question].split()), set(before[question].split())
            if question.startswith("rule ") and (other := SEPARATED.get((name, alert))):
                expected -= {other}
            compared = names & expected if question in ALSO_FOR_NEW_NAMES | SECOND_ROUTE else names
            assert compared == expected, (alert, question)
