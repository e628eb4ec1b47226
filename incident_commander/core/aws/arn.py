"""Splits Amazon Resource Names (ARNs) into their parts.

botocore's `ArnParser` is not used, because the diagnosis and the intake of alerts would have to load botocore for it.
"""

import re
from typing import NamedTuple


class Arn(NamedTuple):
    """The parts of `arn:PARTITION:SERVICE:REGION:ACCOUNT:RESOURCE`. The resource may contain further colons."""

    prefix: str = ""
    partition: str = ""
    service: str = ""
    region: str = ""
    account: str = ""
    resource: str = ""
    has_all_parts: bool = False

    @property
    def is_valid(self) -> bool:
        return self.prefix == "arn" and self.has_all_parts


def parse_arn(text: str) -> Arn:
    """Split any text as an ARN. The parts that it lacks are empty."""
    parts = text.split(":", 5)
    return Arn(**dict(zip(Arn._fields, parts, strict=False)), has_all_parts=len(parts) == 6)


def get_arn_name(identifier: str) -> str:
    """Return what follows the last slash or colon, such as `orders` for `arn:aws:sqs:eu-west-1:111122223333:orders`."""
    return re.split("[:/]", identifier)[-1]


def get_last_arn_part(arn: str) -> str:
    """Return what follows the last slash of an ARN or a URL. It includes a revision, as in `checkout:7`."""
    return arn.rpartition("/")[2]
