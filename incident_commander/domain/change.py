"""A change reported to an endpoint, with the identity of the sender's delivery."""

from typing import Literal, get_args

from pydantic import Field

from .base import UtcDatetime, Value
from .telemetry import Change

ChangeSource = Literal["eventbridge", "pagerduty", "generic", "github", "gitlab", "argocd"]
Progress = Literal["requested", "waiting", "running", "cancelled", "failed", "succeeded"]
"""How far a deployment has come, in order. While it is `waiting` for approval, nothing has changed."""


class ReportedChange(Value):
    """A change that a sender reported.

    Attributes:
        source: The endpoint that received it.
        key: The sender's id of the change, or a digest of the report if it has none. Source, account and key
            identify the change, so a repeated delivery is not stored twice.
        account: The AWS account, or whatever else distinguishes senders' ids; empty if there is only one sender.
        received_at: When it was first received (wall clock).
        progress: Set by senders that report one deployment several times under the same key.
    """

    change: Change
    source: ChangeSource
    key: str = Field(min_length=1, max_length=512)
    account: str = Field(default="", max_length=128)
    region: str = Field(default="", max_length=128)
    received_at: UtcDatetime
    progress: Progress | None = Field(default=None, exclude_if=lambda progress: progress is None)

    def with_report(self, new: "ReportedChange") -> "ReportedChange":
        """The change after another report with its key, which may arrive twice or out of order.

        It has the content of the most advanced report, and the time at which the deployment began to run.
        """
        if self.progress is None or new.progress is None:
            return self
        order = get_args(Progress).index
        furthest = new if order(new.progress) > order(self.progress) else self
        at = furthest.change.at
        if order(self.progress) >= order("running"):
            at = min(self.change.at, new.change.at) if new.progress == "running" else self.change.at
        return furthest.updated({"change": furthest.change.updated({"at": at}), "received_at": self.received_at})
