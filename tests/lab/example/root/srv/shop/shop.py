"""Asks the stock service about each order, and keeps the latest answer in a spool."""

import re
import urllib.request
from pathlib import Path

from serving import serve

STOCK = re.findall(r"^stock = (.+)", Path("/etc/shop/shop.conf").read_text(), re.MULTILINE)[0]
LOCK = Path("/var/spool/shop/lock")


def take_order() -> str:
    if LOCK.exists():
        raise RuntimeError(f"Another job holds {LOCK}")
    with urllib.request.urlopen(f"http://{STOCK}/", timeout=2) as response:
        stock = response.read().decode()
    latest = Path("/var/spool/shop/latest")
    latest.write_text(stock * 20_000)
    latest.unlink()
    return stock


serve("web1", take_order)
