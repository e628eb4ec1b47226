"""Defines a change, such as a deployment, that an external system reported through a webhook."""

from typing import Literal, get_args

from pydantic import Field

from .base import UtcDatetime, Value
from .telemetry import Change

ChangeSource = Literal["eventbridge", "pagerduty", "generic", "github", "gitlab", "argocd"]
Progress = Literal["requested", "waiting", "running", "cancelled", "failed", "succeeded"]
"""The stages of a deployment, in order. A deployment that is `waiting` for approval has not changed anything yet."""


class ReportedChange(Value):
    """A change that a sender reported.

    Attributes:
        source: The endpoint that received it.
        key: The sender's ID for the change, or a digest of the report if it has no ID. Together, `source`, `account`
            and `key` identify the change, so a repeated delivery is not stored twice.
        account: The AWS account, or another value that distinguishes senders whose IDs could collide. Empty if there is
            only one sender.
        received_at: When the report was first received, in wall-clock time.
        progress: The stage that the deployment has reached. It is set by senders that report one deployment several
            times under the same key.
        started: Whether the deployment ever ran, which a failure or a cancellation does not tell. None if it is
            unknown.
        content: A digest of the revisions and parameters that an Argo CD sync applied. Empty if they are unknown.
    """

    change: Change
    source: ChangeSource
    key: str = Field(min_length=1, max_length=512)
    account: str = Field(default="", max_length=128)
    region: str = Field(default="", max_length=128)
    received_at: UtcDatetime
    progress: Progress | None = Field(default=None, exclude_if=lambda progress: progress is None)
    started: bool | None = Field(default=None, exclude_if=lambda started: started is None)
    content: str = Field(default="", exclude_if=lambda content: not content)

    @property
    def has_run(self) -> bool | None:
        """Whether the deployment has run, or None if the reports do not say."""
        if self.progress in ("running", "succeeded"):
            return True
        return False if self.progress == "waiting" else self.started

    def with_report(self, new: ReportedChange) -> ReportedChange:
        """Merge in another report of the same change. Reports may arrive twice or out of order.

        The result has the content of the report with the most advanced deployment stage. The result's timestamp is the
        time at which the deployment started running.
        """
        if self.progress is None or new.progress is None:
            return self
        order = get_args(Progress).index
        furthest = new if order(new.progress) > order(self.progress) else self
        at = furthest.change.at
        if order(self.progress) >= order("running"):
            at = min(self.change.at, new.change.at) if new.progress == "running" else self.change.at
        started = max((each.has_run for each in (self, new) if each.has_run is not None), default=None)
        merged = furthest.updated({"change": furthest.change.updated({"at": at}), "received_at": self.received_at})
        return merged if merged.has_run == started else merged.updated({"started": started})
