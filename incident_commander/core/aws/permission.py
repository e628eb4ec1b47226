"""Builds AWS IAM policy documents from permission statements."""

from collections.abc import Mapping, Sequence
from typing import Annotated

from pydantic import AfterValidator, Field, StringConstraints

from ..base import JsonObject, Value

Permission = Annotated[str, StringConstraints(pattern=r"^[a-z0-9-]+:[A-Za-z0-9]+$")]

_PARTITIONS = {
    "cn": "aws-cn", "us-gov": "aws-us-gov", "eusc-de": "aws-eusc",
    "us-iso": "aws-iso", "us-isob": "aws-iso-b", "eu-isoe": "aws-iso-e", "us-isof": "aws-iso-f",
}  # fmt: skip
"""The AWS partition of each region prefix. For example, the prefix of `us-gov-west-1` is `us-gov`."""
_HOME_REGIONS = {"aws": "us-east-1", "aws-cn": "cn-northwest-1", "aws-us-gov": "us-gov-west-1"}
"""The region of each partition's global services."""


def _each_once(values: tuple[str, ...]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(values))


class IamStatement(Value):
    """An IAM statement that allows a set of actions on a set of resources.

    Attributes:
        sid: The statement ID, which describes the statement's purpose in one word.
        resources: ARNs or ARN patterns.
        condition: The allowed values, keyed by IAM operator and then by condition key.
    """

    sid: str = Field(pattern=r"^[A-Za-z0-9]+$")
    actions: Annotated[tuple[Permission, ...], AfterValidator(_each_once)] = Field(min_length=1)
    resources: Annotated[tuple[str, ...], AfterValidator(_each_once)] = Field(default=("*",), min_length=1)
    condition: dict[str, dict[str, tuple[str, ...]]] = {}

    def as_iam(self) -> JsonObject:
        """Return the statement in IAM's JSON format."""
        allowed: JsonObject = {
            "Sid": self.sid,
            "Effect": "Allow",
            "Action": list(self.actions),
            "Resource": list(self.resources),
        }
        if self.condition:
            allowed["Condition"] = {
                operator: {key: list(values) for key, values in of.items()} for operator, of in self.condition.items()
            }
        return allowed


class Where(Value):
    """The AWS region and account that permissions apply to. Each is `*` if it is unknown.

    Attributes:
        account: The twelve-digit account ID.
    """

    region: str = "*"
    account: str = "*"

    @property
    def home_region(self) -> str:
        """The region of the global services, such as IAM and CloudFront."""
        return _HOME_REGIONS.get(self.partition, self.region)

    @property
    def partition(self) -> str:
        """The AWS partition of the region."""
        return _PARTITIONS.get(self.region.rsplit("-", 2)[0], "aws")

    def fill(self, pattern: str, names: Mapping[str, str] | None = None) -> str:
        """Fill in the placeholders of an ARN pattern."""
        here = {"partition": self.partition, "region": self.region, "account": self.account}
        return pattern.format_map({**(names or {}), **here})


def merge_iam_statements(statements: Sequence[IamStatement]) -> tuple[IamStatement, ...]:
    """Merge statements that have the same `sid`, combining their actions and resources.

    Raises:
        ValueError: two statements with the same `sid` have different conditions.
    """
    found: dict[str, IamStatement] = {}
    for each in statements:
        known = found.get(each.sid)
        if known is not None and known.condition != each.condition:
            raise ValueError(f"two statements {each.sid!r} have different conditions; use another sid for one")
        found[each.sid] = (
            each
            if known is None
            else IamStatement(
                sid=each.sid,
                actions=known.actions + each.actions,
                resources=known.resources + each.resources,
                condition=each.condition,
            )
        )
    return tuple(found.values())


def build_iam_policy(statements: Sequence[IamStatement]) -> JsonObject:
    """Return an IAM policy document that contains the given statements."""
    return {"Version": "2012-10-17", "Statement": [each.as_iam() for each in statements]}
