"""Keeps the figures for the foyer's display up to date: the titles that were lent most often."""

import collections
import fcntl
import time
from pathlib import Path

FOLDER = Path("/var/lib/circulation")

while True:
    with (FOLDER / "journal").open() as journal:
        fcntl.flock(journal, fcntl.LOCK_EX)
        titles = collections.Counter(line.split()[3] for line in journal if " out " in line)
    (FOLDER / "most-lent.txt").write_text("".join(f"{title} {count}\n" for title, count in titles.most_common(20)))
    time.sleep(1)
