"""Deploys Incident Commander to AWS, as described in docs/running/deploy.md.

Only the `stacks` package imports CDK, and it runs in a separate process.
"""


class DeployFailed(Exception):
    """A step of a deployment failed; the message gives the reason and the fix."""
