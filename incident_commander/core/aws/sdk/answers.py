"""Base classes that validate AWS responses, using the same field names as AWS."""

from pydantic import BaseModel, ConfigDict, Field
from pydantic.alias_generators import to_camel, to_pascal

MAX_REQUEST_ID_LENGTH = 100
"""The maximum length of a stored request ID, in characters. The IDs that AWS generates are shorter than this."""


class Camel(BaseModel):
    """An AWS response, or part of one, with camelCase keys such as `desiredCount`. Unknown keys are ignored."""

    model_config = ConfigDict(alias_generator=to_camel, frozen=True)


class Pascal(BaseModel):
    """An AWS response, or part of one, with PascalCase keys such as `DesiredCapacity`. Unknown keys are ignored."""

    model_config = ConfigDict(alias_generator=to_pascal, frozen=True)


class AwsTag(Pascal):
    """One tag of a resource."""

    key: str
    value: str = ""


class _Metadata(BaseModel):
    request_id: str = Field(default="", alias="RequestId")


class AwsResponse(Camel):
    """A complete AWS response, including the request ID that AWS Support asks for."""

    metadata: _Metadata = Field(default=_Metadata(), alias="ResponseMetadata")

    @property
    def request_id(self) -> str:
        """The AWS request ID, or an empty string if the response has none."""
        return self.metadata.request_id[:MAX_REQUEST_ID_LENGTH]
