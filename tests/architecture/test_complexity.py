"""The list of functions that exceed the limit on complexity does not grow.

`complexipy` rejects a new or more complex function. This test notices if somebody adds one to its snapshot instead.
"""

import json

from ..running import REPOSITORY

MAX_EXCEPTIONS = 261
MAX_TOTAL_COMPLEXITY = 5662


def test_the_snapshot_of_complex_functions_has_not_grown():
    files = json.loads((REPOSITORY / "complexipy-snapshot.json").read_text())
    complexities = [function["complexity"] for file in files for function in file["functions"]]
    assert len(complexities) <= MAX_EXCEPTIONS
    assert sum(complexities) <= MAX_TOTAL_COMPLEXITY
