"""Stores archive files in a folder or in S3. The methods block, so a server calls them only in another process."""

import asyncio
import hashlib
from abc import ABC, abstractmethod
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from pydantic import BaseModel, Field

from incident_commander.core.files.private_files import open_atomic_file

S3_PERMISSIONS = ("s3:GetObject", "s3:PutObject")


class ArchiveLocation(ABC):
    """The place that `IC_ARCHIVE_DIR` identifies."""

    @abstractmethod
    def describe(self, file: str) -> str:
        """Return the full path or address of a file."""

    @abstractmethod
    def write(self, file: str, content: bytes) -> None:
        """Store a new file durably. Raises OSError."""

    @abstractmethod
    def read(self, file: str) -> bytes:
        """Return a file's content. Raises OSError."""

    def find_problem(self, file: str, sha256: str) -> str | None:
        """Read a file, and return what is wrong with it, or None if it has this hash."""
        try:
            content = self.read(file)
        except OSError as error:
            return f"{self.describe(file)} cannot be read: {error.strerror or error}"
        if hashlib.sha256(content).hexdigest() != sha256:
            return f"{self.describe(file)} was changed after it was written"
        return None


@contextmanager
def open_archive_location(location: Path | str) -> Iterator[ArchiveLocation]:
    """Open a folder, or an `s3://` address that is given as a string. Do not call this in an event loop."""
    if isinstance(location, Path):
        yield _Folder(location)
        return
    with closing(_Bucket(location)) as bucket:
        yield bucket


class _Folder(ArchiveLocation):
    def __init__(self, path: Path) -> None:
        self._path = path

    def describe(self, file: str) -> str:
        return str(self._path / file)

    def write(self, file: str, content: bytes) -> None:
        with open_atomic_file(self._path / file) as out:
            out.write(content)

    def read(self, file: str) -> bytes:
        return (self._path / file).read_bytes()


class _Object(BaseModel):
    body: bytes = Field(validation_alias="Body")


class _Bucket(ArchiveLocation):
    def __init__(self, address: str) -> None:
        from incident_commander.core.aws.sdk import Aws

        self._address, self._aws = address, Aws()

    def describe(self, file: str) -> str:
        return f"{self._address}/{file}"

    def write(self, file: str, content: bytes) -> None:
        with _convert_aws_errors():
            asyncio.run(self._aws.write("s3", "PutObject", {**self._locate(file), "Body": content, "IfNoneMatch": "*"}))

    def read(self, file: str) -> bytes:
        with _convert_aws_errors():
            return asyncio.run(self._aws.read(_Object, "s3", "GetObject", self._locate(file))).body

    def close(self) -> None:
        self._aws.close()

    def _locate(self, file: str) -> dict[str, str]:
        bucket, _, key = self.describe(file).removeprefix("s3://").partition("/")
        return {"Bucket": bucket, "Key": key}


@contextmanager
def _convert_aws_errors() -> Iterator[None]:
    from incident_commander.core.aws.sdk import AwsError

    try:
        yield
    except AwsError as error:
        raise OSError(str(error)) from error
