"""The source has few packages and small folders, and no files import each other in a circle."""

from collections import Counter
from graphlib import CycleError, TopologicalSorter

import grimp
import pytest

from ..running import REPOSITORY

SOURCE = REPOSITORY / "incident_commander"
MAX_TOP_LEVEL_PACKAGES = 14
MAX_MODULES_IN_FOLDER = 25


def test_no_files_import_each_other_in_a_circle():
    # The graph includes the imports inside functions and under TYPE_CHECKING.
    graph = grimp.build_graph(SOURCE.name, cache_dir=None)
    imports = {module: graph.find_modules_directly_imported_by(module) for module in graph.modules}
    try:
        TopologicalSorter(imports).prepare()
    except CycleError as error:
        pytest.fail(f"Each of these files imports the next: {', '.join(reversed(error.args[1]))}", pytrace=False)


def test_there_are_few_top_level_packages():
    packages = {file.relative_to(SOURCE).parts[0] for file in SOURCE.glob("*/**/*.py")}
    assert "core" in packages
    assert len(packages) <= MAX_TOP_LEVEL_PACKAGES, sorted(packages)


def test_no_folder_has_too_many_modules():
    modules = Counter(file.parent for file in SOURCE.rglob("*.py") if file.name != "__init__.py")
    del modules[SOURCE / "core/store/migrations/versions"]  # Alembic reads one folder, which can only grow.
    assert {folder: count for folder, count in modules.items() if count > MAX_MODULES_IN_FOLDER} == {}
