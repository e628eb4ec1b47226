"""Finds the revisions that a deployment replaced, using the deployments that were reported earlier."""

import re
from collections.abc import Awaitable, Callable, Sequence
from datetime import datetime, timedelta

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Change

from .revisions import CodeRevision, find_deployed_revision, find_previous_revision

EarlierDeploys = Callable[[ServiceName, datetime], Awaitable[Sequence[Change]]]
"""A function that returns a service's deployments before a given time, newest first."""

ONE_ROLLOUT = timedelta(hours=1)
"""Reports of the same revision within this period, such as `started` and `finished`, count as one deployment."""
_MAX_REVISIONS = 3
_FAILED = re.compile(
    r"(?i)\b(deploy(ment)?|rollout|release|update)\b.{0,40}\b(failed|failure|stopped|cancell?ed|aborted|rejected)\b"
)


def has_diff(change: Change) -> bool:
    """Return whether a change's detail contains diff lines."""
    return re.search(r"(?m)^[-+]", change.detail) is not None


async def find_replaced_revisions(
    deploy: Change, new: CodeRevision, changes: Sequence[Change], earlier: EarlierDeploys | None
) -> tuple[CodeRevision, ...] | None:
    """Return the revisions that preceded a deployment, newest first, or None if it redeployed the same revision.

    Several revisions are returned because the newest might be another name for the deployed commit. Failed deployments
    are ignored.

    Args:
        changes: The changes in the investigation's window.
    """
    stated = find_previous_revision(deploy)
    if stated is not None:
        return (stated,)
    if deploy.service is None:
        return ()
    window = [each for each in changes if each.kind == "deploy" and each.service == deploy.service]
    stored = await earlier(deploy.service, deploy.at) if earlier is not None else ()
    before = [each for each in (*window, *stored) if each.at < deploy.at and each.is_in(deploy.environment)]
    found: list[CodeRevision] = []
    for each in sorted(before, key=lambda each: each.at, reverse=True):
        revision = find_deployed_revision(each)
        if revision is None or _FAILED.search(each.summary):
            continue
        if revision.same(new):
            if found:
                break
            if deploy.at - each.at > ONE_ROLLOUT:
                return None
        elif not any(revision.same(other) for other in found):
            found.append(revision)
            if len(found) == _MAX_REVISIONS:
                break
    return tuple(found)
