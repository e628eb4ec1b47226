"""Deploys the product to AWS; see docs/running/deploy.md. Only `stacks` imports CDK, in a process of its own."""


class DeployFailed(Exception):
    """A step of a deployment failed; the message says why and what to do."""
