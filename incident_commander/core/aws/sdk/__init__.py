"""Creates AWS clients, and provides their sessions, timeouts, retries and typed errors.

No other module creates an AWS client. The official client reads endpoints from `AWS_ENDPOINT_URL` and
`AWS_ENDPOINT_URL_<SERVICE>`.
"""

from .account import Account
from .answers import AwsResponse, Camel, Pascal
from .client import Aws, Handlers, Identity, Limits, Place
from .errors import (
    AwsError,
    BadAnswer,
    Denied,
    NoAnswer,
    NoCredentials,
    NotFound,
    Rejected,
    ServerFault,
    Throttled,
    Unreachable,
)

__all__ = [
    "Account",
    "Aws",
    "AwsError",
    "AwsResponse",
    "BadAnswer",
    "Camel",
    "Denied",
    "Handlers",
    "Identity",
    "Limits",
    "NoAnswer",
    "NoCredentials",
    "NotFound",
    "Pascal",
    "Place",
    "Rejected",
    "ServerFault",
    "Throttled",
    "Unreachable",
]
