"""Creates AWS clients, and provides their sessions, timeouts, retries and typed errors.

No other module creates an AWS client. The official client reads endpoints from `AWS_ENDPOINT_URL` and
`AWS_ENDPOINT_URL_<SERVICE>`.
"""

from .account import AwsAccount
from .answers import AwsResponse, AwsTag, Camel, Pascal
from .client import Aws, AwsCallLimits, AwsIdentity, Handlers, ServiceEndpoint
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
    "Aws",
    "AwsAccount",
    "AwsCallLimits",
    "AwsError",
    "AwsIdentity",
    "AwsResponse",
    "AwsTag",
    "BadAnswer",
    "Camel",
    "Denied",
    "Handlers",
    "NoAnswer",
    "NoCredentials",
    "NotFound",
    "Pascal",
    "Rejected",
    "ServerFault",
    "ServiceEndpoint",
    "Throttled",
    "Unreachable",
]
