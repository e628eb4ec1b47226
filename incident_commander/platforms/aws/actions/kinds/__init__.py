"""The actions on AWS. One that adds to the base class has a file, which is named after it and found without a list."""

from incident_commander.fixes.actions import kinds

from ..base import AwsAction


class AwsScaleOut(AwsAction, kinds.ScaleOutKind):
    """Raises the number of tasks or instances, a scalable target's minimum, or a function's concurrency."""


class AwsFailover(AwsAction, kinds.FailoverKind):
    """Promotes the standby of a database or a cache."""


class AwsRaisePool(AwsAction, kinds.RaisePoolKind):
    """Raises the parameter that holds a connection limit."""


class AwsRateLimit(AwsAction, kinds.RateLimitKind):
    """Limits a function's concurrency, or the rate of a firewall rule."""


class AwsBlockSources(AwsAction, kinds.BlockSourcesKind):
    """Makes a firewall rule block the requests that it matches."""


class AwsFreeStorage(AwsAction, kinds.FreeStorageKind):
    """Runs the automation that deletes files."""


class AwsGrowStorage(AwsAction, kinds.GrowStorageKind):
    """Enlarges a database's storage or a volume."""


class AwsRevokeCredentials(AwsAction, kinds.RevokeCredentialsKind):
    """Rotates a secret."""


class AwsRedrive(AwsAction, kinds.RedriveKind):
    """Moves the messages of a dead-letter queue back."""


class AwsPause(AwsAction, kinds.PauseKind):
    """Disables an event rule."""


class AwsRunbook(AwsAction, kinds.RunbookKind):
    """Runs an automation of Systems Manager."""
