"""Defines the base class of the rollbacks that find their earlier release when they are planned."""

from abc import abstractmethod
from typing import NamedTuple

from incident_commander.core.aws.account import Resource
from incident_commander.core.aws.sdk import Aws
from incident_commander.core.base import Value
from incident_commander.core.fixes.plan import EarlierRelease
from incident_commander.core.telemetry import Change

from ..operation import ActionResource, AwsOperation, Impossible

DEPLOY_AGAIN = "Deploy the earlier code again from your pipeline"
"""The remedy if a rollback is impossible."""


class ReleaseRecords(NamedTuple):
    """What an incident's telemetry has about the release to undo.

    Attributes:
        change: The release, or None if AWS has not reported one with this reference.
        resources: The resources of the target, with their earlier settings. None if their account is never read.
    """

    reference: str
    change: Change | None
    resources: tuple[Resource, ...] | None


class FoundRelease(NamedTuple):
    """An earlier release, with the warnings for its approver and the further writes (call, ARN) that it needs."""

    release: EarlierRelease
    warnings: tuple[str, ...] = ()
    writes: tuple[tuple[str, str], ...] = ()


class ReleaseRollback[R: ActionResource, S: Value, G: Value](AwsOperation[R, S, G]):
    """A rollback that deploys exactly the release in its plan, or refuses.

    Attributes:
        release: The release in the plan. It is None for an undo, for a drill, and for a plan of version 0.6 or older.
        reader: The client of the reading role, or else the fix's own. Older acting roles lack some of its reads.
    """

    release: EarlierRelease | None = None
    reader: Aws

    @abstractmethod
    async def find_release(self, records: ReleaseRecords) -> FoundRelease:
        """Return what ran before a release.

        Raises:
            Impossible: That is unknown, is gone, or is running now.
            AwsError: The resource cannot be read.
        """

    def _require_unchanged(self, release: EarlierRelease, running: str) -> None:
        if running not in release.replaces:
            raise Impossible(
                f"{self.resource.id} was deployed again after this rollback was planned. Investigate again"
            )
