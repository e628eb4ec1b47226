from ..causes.conftest import without_recordings  # noqa: F401
