"""Reads commits and comparisons from GitHub's REST API, version 2022-11-28.

https://docs.github.com/en/rest/commits/commits#compare-two-commits
"""

from typing import Literal
from urllib.parse import quote

from pydantic import BaseModel, Field, RootModel, SecretStr

from ..json_api import REQUEST_SECONDS
from .diff import CommitComparison, FilePatch
from .host import COMMIT, MAX_LISTED_COMMITS
from .rest import AnyJson, RestClient

MAX_COMPARED_FILES = 300
"""The maximum number of files that GitHub lists in a comparison."""


class GitHub(RestClient):
    """Reads repositories through GitHub's REST API. Implements `RepositoryHost`.

    Args:
        url: https://api.github.com, or https://HOST/api/v3 for GitHub Enterprise Server.
    """

    setting = "IC_GITHUB"
    needs = "read access to the repository's contents"

    def __init__(self, url: str, token: SecretStr | None, seconds: float = REQUEST_SECONDS) -> None:
        headers = {"Accept": "application/vnd.github+json", "X-GitHub-Api-Version": "2022-11-28"}
        super().__init__("GitHub", url, token, headers, seconds)

    async def commit(self, repository: str, revision: str) -> str | None:
        found = await self._find(_Commit, f"/repos/{repository}/commits/{quote(revision, safe='')}")
        return found.sha if found else None

    async def compare(self, repository: str, old: str, new: str) -> CommitComparison:
        """Return the files that differ between two commits.

        GitHub compares the new commit with the merge base, not with the old commit. For a rollback, or for commits on
        different branches, this method therefore also adds the reversed diff between the merge base and the old commit.
        """
        status, gained = await self._since_parting(repository, old, new)
        if status in ("ahead", "identical"):
            return gained
        _, lost = await self._since_parting(repository, new, old)
        undone = (patch.build_reverse() for patch in lost.patches)
        return CommitComparison((*undone, *gained.patches), gained.complete and lost.complete)

    async def list_commits(self, repository: str, old: str, new: str, path: str = "") -> dict[str, list[str]]:
        page = {"per_page": str(MAX_LISTED_COMMITS), "page": "1"}
        if path:
            asked = {"sha": new, "path": path, **page}
            commits = (
                await self._read(RootModel[tuple[_Commit, ...]], repository, f"/repos/{repository}/commits", asked)
            ).root
        else:
            commits = (
                await self._read(_Comparison, repository, f"/repos/{repository}/compare/{old}...{new}", page)
            ).commits
        return {commit.sha: [parent.sha for parent in commit.parents] for commit in commits}

    async def check(self, repository: str) -> None:
        await self._read(AnyJson, repository, f"/repos/{repository}/commits", {"per_page": "1"})

    async def _since_parting(self, repository: str, old: str, new: str) -> tuple[str, CommitComparison]:
        # The files are on the first page, however few commits it has.
        path = f"/repos/{repository}/compare/{old}...{new}"
        answer = await self._read(_Comparison, repository, path, {"per_page": "1", "page": "1"})
        patches = tuple(
            FilePatch(
                path=file.filename,
                old_path=file.previous_filename or file.filename,
                patch=file.patch or "",
                # A binary file has no changed lines, so only a patch that is too large is missing.
                left_out=file.patch is None and file.changes > 0,
            )
            for file in answer.files
        )
        return answer.status, CommitComparison(patches, len(patches) < MAX_COMPARED_FILES)


class _Commit(BaseModel):
    sha: str = Field(pattern=COMMIT)
    parents: tuple[_Commit, ...] = ()


class _File(BaseModel):
    filename: str
    previous_filename: str | None = None
    patch: str | None = None
    changes: int = 0


class _Comparison(BaseModel):
    status: Literal["ahead", "behind", "diverged", "identical"]
    commits: tuple[_Commit, ...] = ()
    files: tuple[_File, ...] = ()
