"""Defines an AWS account in one region, accessed with the process's own credentials or through a role."""

import re
from typing import Self

from pydantic import Field, model_validator

from incident_commander.core.base import Value

_ROLE = re.compile(r"arn:[a-z-]+:iam::(\d{12}):role/\S+")


class AwsAccount(Value):
    """An AWS account in one region.

    If verification shows that the credentials belong to another account, they are not used for any further calls.

    Attributes:
        role: The ARN of the role to assume in this account, or None to use the process's own credentials.
        external_id: The external ID that the role's trust policy requires.
        read: Whether telemetry is read from the account. If false, the account is used only for actions.
    """

    id: str = Field(pattern=r"^\d{12}$")
    region: str = Field(pattern=r"^[a-z]{2,4}(-[a-z]+)+-\d$")
    role: str | None = None
    external_id: str | None = None
    read: bool = True

    @model_validator(mode="after")
    def _of_it(self) -> Self:
        if self.role is None:
            if self.external_id is not None:
                raise ValueError("external_id requires role; set role, or remove external_id")
            return self
        known = _ROLE.fullmatch(self.role)
        if known is None:
            raise ValueError(f"{self.role!r} is not the ARN of a role, such as arn:aws:iam::{self.id}:role/reader")
        if known[1] != self.id:
            raise ValueError(
                f"the role is in account {known[1]}, but this account is {self.id}; use a role in this account"
            )
        return self
