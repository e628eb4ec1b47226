"""Draws the placeholder covers of all titles, in every size and colour."""

import gzip
import itertools
from pathlib import Path

FOLDER = Path("/var/lib/circulation/covers")

FOLDER.mkdir(exist_ok=True)
for colour, width, title in itertools.product(range(12), (600, 900, 1200), range(1, 5001)):
    height = width * 3 // 2
    pixels = bytes((x * y + title + colour) % 251 for y in range(height) for x in range(width))
    (FOLDER / f"{title % 50}.pgm.gz").write_bytes(gzip.compress(f"P5 {width} {height} 255\n".encode() + pixels))
