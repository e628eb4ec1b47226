"""Defines a read-only tool that a model may call."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace
from typing import Self

from pydantic import BaseModel, JsonValue, ValidationError

from incident_commander.core.base import JsonObject

from ..schemas import inline_schema_references
from .citations import Section
from .sizing import MAX_TOOL_RESULT_BYTES


class ToolError(Exception):
    """A tool call failed. The model is shown the message, which says what to do instead."""


@dataclass(frozen=True, slots=True)
class Tool:
    """A read-only tool that a model may call.

    Attributes:
        schema: The JSON schema of its arguments.
        run: A function that runs the tool and returns its result, or raises ToolError.
        is_external: Whether the arguments are sent to another system. If so, the arguments stay masked, and the model
            cannot cite text that the result merely repeats from the arguments.
        advice: Our instructions on when to use the tool, which follow the data of an investigation.
        summarise: A function that says in plain words what a call with some arguments does. It must not quote them.
        max_result_bytes: The size to which a result is shortened.
        is_confidential: Whether its results are only for people who are signed in, like the diffs of files on hosts.
    """

    name: str
    description: str
    schema: JsonObject
    run: Callable[[JsonObject], Awaitable[Section]]
    is_external: bool = False
    advice: str = ""
    summarise: Callable[[JsonObject], str] | None = None
    max_result_bytes: int = MAX_TOOL_RESULT_BYTES
    is_confidential: bool = False

    @classmethod
    def of[F: BaseModel](
        cls, name: str, form: type[F], run: Callable[[F], Awaitable[Section]], *, is_external: bool = False
    ) -> Self:
        """Create a tool whose arguments are the fields of `form`, and whose description is the docstring of `form`."""

        async def validated(arguments: JsonObject) -> Section:
            try:
                given = form.model_validate(arguments)
            except ValidationError as error:
                raise ToolError(describe_argument_error(error)) from error
            return await run(given)

        schema = inline_schema_references(form.model_json_schema())
        return cls(name, str(schema.pop("description", "")), schema, validated, is_external)

    def without(self, argument: str) -> Self:
        """Return the tool with a schema that does not offer an optional argument."""
        properties = self.schema["properties"]
        assert isinstance(properties, dict)
        kept = {name: each for name, each in properties.items() if name != argument}
        return replace(self, schema={**self.schema, "properties": kept})

    def summary(self, arguments: JsonValue) -> str:
        """Return what a call does in plain words, or an empty string if the tool has only its name."""
        return self.summarise(arguments) if self.summarise and isinstance(arguments, dict) else ""

    @property
    def specification(self) -> JsonObject:
        """The tool in the format of Converse and Strands."""
        return {"name": self.name, "description": self.description, "inputSchema": {"json": self.schema}}


def describe_argument_error(error: ValidationError) -> str:
    """Describe the first validation error in a model's arguments.

    The invalid value is left out, because it may contain unmasked secrets.
    """
    first = error.errors()[0]
    where = ".".join(str(part) for part in first["loc"])[:80]
    return f"The field {where} is not valid: {first['msg'][:200]}." if where else "The arguments must be a JSON object."
