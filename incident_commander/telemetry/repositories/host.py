"""Defines the interface and the error type that all repository hosts share."""

from typing import Protocol

from ..json_api import ApiError
from .diff import CommitComparison

COMMIT = r"^[0-9a-f]{40}([0-9a-f]{24})?$"
"""The pattern of a commit's full hash."""


class RepositoryError(ApiError):
    """A repository could not be read."""


class RepositoryHost(Protocol):
    """The interface for read-only access to a repository host."""

    async def commit(self, repository: str, revision: str) -> str | None:
        """Resolve a full or abbreviated hash, or a tag, to a full commit hash. Return None if it does not exist.

        Raises:
            RepositoryError: The repository could not be read.
        """

    async def compare(self, repository: str, old: str, new: str) -> CommitComparison:
        """Return the files that differ between two commits.

        Raises:
            RepositoryError: The repository could not be read.
        """

    async def check(self, repository: str) -> None:
        """Check that a repository can be read.

        Raises:
            RepositoryError: The repository cannot be read.
        """
