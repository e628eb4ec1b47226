from tests.bench.causes.conftest import without_recordings  # noqa: F401
