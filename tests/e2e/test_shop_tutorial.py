"""docs/tutorials/first-real-incident.md works as it is written, with a real Prometheus and Alertmanager."""

from pathlib import Path

import pytest
from playwright.sync_api import Browser

from tests.e2e.tutorial import reader
from tests.example_shop import shop_ports, up_arguments

pytestmark = pytest.mark.e2e


@pytest.mark.timeout(1200)  # it may have to wait for the build of the pages
def test_a_reader_gets_from_a_bad_release_to_a_verified_rollback(browser: Browser, tmp_path: Path) -> None:
    ports = shop_ports()
    replacements = {
        "./shop up\n": f"./shop {' '.join(up_arguments(ports))}\n",
        ":8000": f":{ports['commander']}",
        ":19090": f":{ports['prometheus']}",
        ":19093": f":{ports['alertmanager']}",
    }
    with reader(tmp_path, browser, replacements) as somebody:
        done = somebody.follow("first-real-incident.md")
    assert {"run", "printed", "link", "press", "select", "shown", "interrupt"} <= set(done)
    shop = somebody.terminals[0].log.read_text()
    assert shop.count("Rolled back checkout") == 1
    assert "The shop has stopped." in shop
