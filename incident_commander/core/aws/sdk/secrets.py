"""Reads a secret from Secrets Manager."""

from .answers import Pascal
from .client import Aws


class _Secret(Pascal):
    secret_string: str


async def read_secret(aws: Aws, name: str) -> str:
    """Return the value of a secret in Secrets Manager. Raises AwsError."""
    return (await aws.read(_Secret, "secretsmanager", "GetSecretValue", {"SecretId": name})).secret_string
