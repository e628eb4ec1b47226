"""Our recordings of the `/metrics` output of real programs, and the score of the grammar on those it has not seen.

`python -m tests.diagnosis.meaning.corpus` prints that score. `unseen.tar.xz` has 200 model-labelled series in
`labels.csv`. Do not read them while you work on the grammar, or the score stops meaning anything.
"""

import csv
import tarfile
from pathlib import Path

from .exposition import Exposition


def expositions(part: str) -> dict[str, Exposition]:
    """Return the output of each program of `development` or `unseen`."""
    return {name.removesuffix(".prom"): Exposition.of(text) for name, text in _files(part).items() if ".prom" in name}


def main() -> None:
    programs, rows = expositions("unseen"), list(csv.DictReader(_files("unseen")["labels.csv"].splitlines()))
    judged = [(row, programs[row["program"]].measure(row["series"])) for row in rows]
    assigned = [(row, measure) for row, measure in judged if measure.kind != "none"]
    meaningful = [measure for row, measure in judged if row["meaning"] != "none"]
    print(f"{len(rows)} series of {len(programs)} programs")
    for what, results in {
        "Right, of those that got a meaning": [measure.kind == row["meaning"] for row, measure in assigned],
        "Got a meaning, of those that have one": [measure.kind != "none" for measure in meaningful],
        "Right about itself or a dependency": [m.is_outbound == (row["about"] == "dependency") for row, m in assigned],
        "Found, of those about a dependency": [m.is_outbound for row, m in assigned if row["about"] == "dependency"],
    }.items():
        print(f"{what}: {sum(results)} of {len(results)} ({sum(results) / len(results):.1%})")


def _files(part: str) -> dict[str, str]:
    with tarfile.open(Path(__file__).with_name(f"{part}.tar.xz")) as archive:
        return {each.name: archive.extractfile(each).read().decode() for each in archive if each.isfile()}


if __name__ == "__main__":
    main()
