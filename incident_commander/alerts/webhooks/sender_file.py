"""Loads and validates sender files, each of which describes one JSON webhook; see docs/how-to/sender-files.md."""

import json
import re
from collections.abc import Iterable, Iterator
from dataclasses import replace
from functools import cache, partial
from pathlib import Path
from typing import Annotated, Literal

from pydantic import AfterValidator, Field, JsonValue, PlainValidator, PrivateAttr

from incident_commander.core.alert import Severity
from incident_commander.core.base import Value
from incident_commander.core.files.file_copy import FileSource
from incident_commander.core.files.toml import Location, TomlFile

from ..parsing.fields import read_seconds
from .expressions import Expression

BUILT_IN = Path(__file__).with_name("senders")
"""The folder of the sender files that ship with Incident Commander."""


_BARE_WORD = re.compile(
    r"firing|resolved|unchanged|triggered|alerting|critical|high|medium|low|warning|info|error|major|minor|(?:p|sev)\d",
    re.IGNORECASE,
)


class SenderFileError(ValueError):
    """Raised when a sender file is invalid. The message gives the file, the key and the fix."""


def _duration(text: str) -> str:
    if not read_seconds(text, "expires_after", []):
        raise ValueError(f'{text!r} is not a duration; write one such as "30m", "4h" or "2d"')
    return text


def _json(text: object) -> JsonValue:
    if not isinstance(text, str):
        raise ValueError("this must be a string; paste the JSON between ''' and '''")
    try:
        body: JsonValue = json.loads(text)
    except json.JSONDecodeError as error:
        raise ValueError(f"this is not JSON ({error.msg} in its line {error.lineno}); correct it") from error
    return body


def _word_expression(text: object) -> Expression:
    """Compile the expression for a status or severity.

    A bare word such as `critical` is rejected, because JMESPath would treat it as a field name.
    """
    if isinstance(text, str) and _BARE_WORD.fullmatch(word := text.strip()):
        raise ValueError(
            f"""{word} without inner quotes is the name of a field; write "'{word}'" for the fixed word, """
            f'or "@.{word}" if the body has such a field'
        )
    return Expression(text)


Expr = Annotated[Expression, PlainValidator(Expression)]
WordExpr = Annotated[Expression, PlainValidator(_word_expression)]
Duration = Annotated[str, AfterValidator(_duration)]
Word = Literal["firing", "resolved", "unchanged", "critical", "high", "medium", "low"]


class AlertFields(Value):
    """The expressions that extract each field of an alert from a webhook body.

    Attributes:
        earlier_id: The previous `id` expression, if it has been changed. It is used to match the alerts that began
            firing before the change.
        tags, details: Values that are searched for a service, a host and an environment.
        all_labels: An object whose entries all become labels.
    """

    id: Expr | None = None
    earlier_id: Expr | None = None
    title: Expr | None = None
    status: WordExpr | None = None
    severity: WordExpr | None = None
    service: Expr | None = None
    environment: Expr | None = None
    summary: Expr | None = None
    url: Expr | None = None
    starts_at: Expr | None = None
    ends_at: Expr | None = None
    tags: Expr | None = None
    details: Expr | None = None
    all_labels: Expr | None = None
    labels: dict[str, Expr] = Field(default={}, max_length=50)
    links: dict[str, Expr] = {}
    annotations: dict[str, Expr] = {}


class WebhookVariant(Value):
    """Special handling for the webhook bodies that match the `when` condition.

    Attributes:
        ignore: If set, these bodies are ignored, and this text explains why.
        note: A warning that is added to the response and to the alert.
        test: Whether these bodies come from the sender's test button.
        alert: Expressions that override the sender's default expressions.
    """

    when: Expr
    ignore: str = ""
    note: str = ""
    test: bool = False
    expires_after: Duration | None = None
    alert: AlertFields = AlertFields()


class Expected(Value):
    """The expected result of parsing an example.

    Only the given keys are compared, and an empty string means that no value is expected.

    Attributes:
        alerts: The number of alerts in the body. The other keys describe the first alert.
    """

    alerts: int | None = None
    status: Literal["firing", "resolved", "ignored", "test"] | None = None
    title: str | None = None
    severity: Severity | None = None
    service: str | None = None
    environment: str | None = None
    host: str | None = None
    summary: str | None = None
    url: str | None = None
    expires_after: Duration | None = None
    labels: dict[str, str] = {}


class WebhookExample(Value):
    """An example webhook body with its expected result.

    Attributes:
        body: The body. If None, the body of the previous example is used.
        change: Values that replace those in the body.
    """

    body: Annotated[JsonValue, PlainValidator(_json)] = None
    change: dict[str, JsonValue] = {}
    expect: Expected


class Sender(Value):
    """The content of a sender file.

    Attributes:
        source: The name that separates this sender's IDs from those of other senders. Defaults to `name` in lower case.
        recognise: The fields that all of this sender's bodies have. Nested fields are written with dots.
        when: An additional condition that the bodies must meet.
        each: The expression that selects the list of alerts, if a body can contain several.
        default_severity: The severity to use if an alert's fields, labels, tags and title specify no severity.
        words: The sender's own words for each status and severity.
    """

    name: str = Field(min_length=1, max_length=100)
    source: str | None = None
    recognise: list[str] = []
    when: Expr | None = None
    each: Expr | None = None
    resolves: bool = False
    expires_after: Duration | None = None
    default_severity: Severity | None = None
    alert: AlertFields
    words: dict[Word, list[str | int | bool]] = {}
    variants: list[WebhookVariant] = []
    examples: list[WebhookExample] = []
    _file: TomlFile = PrivateAttr()

    def model_post_init(self, context: TomlFile, /) -> None:
        """Store a reference to the file that is being validated."""
        self._file = context

    @property
    def file(self) -> TomlFile:
        return self._file


@cache
def load_built_in_senders() -> tuple[Sender, ...]:
    """Return the built-in senders, ordered by file name."""
    return load_senders([BUILT_IN])


def load_senders(paths: Iterable[FileSource]) -> tuple[Sender, ...]:
    """Load the given sender files. For a folder, load its `.toml` files in the order of their names.

    The saved senders are one text, with a `[senders.NAME]` table in place of each file.

    Raises:
        SenderFileError: A file is missing or invalid.
    """
    return tuple(_validate(file) for path in paths for file in _read(path))


def find_sender_files(paths: Iterable[Path]) -> list[Path]:
    """Return the given files, and those in the given folders. Raises SenderFileError if a folder cannot be read."""
    return [file for path in paths for file in _files(path.expanduser())]


def _files(path: Path) -> Iterator[Path]:
    try:
        if path.is_dir():
            # Editors and Kubernetes keep hidden files next to the real ones.
            visible = (each for each in sorted(path.iterdir()) if not each.name.startswith("."))
            yield from (each for each in visible if each.suffix.lower() == ".toml")
        else:
            yield path
    except OSError as error:
        raise SenderFileError(f"{path} cannot be read: {error.strerror}; give this user access to it") from error


class _SavedSenders(Value):
    senders: dict[str, dict[str, object]] = {}


def _read(path: FileSource) -> Iterator[TomlFile]:
    read = partial(TomlFile.read, error=SenderFileError, docs="docs/how-to/sender-files.md")
    if isinstance(path, Path):
        yield from map(read, find_sender_files([path]))
    elif path.is_saved:
        file = read(path)
        for name, table in file.validate_as(_SavedSenders).senders.items():
            yield replace(file, path=replace(path, label=f"the saved sender {name}"), content=table)
    else:
        yield from map(read, path.members)


def _validate(file: TomlFile) -> Sender:
    sender = file.validate_as(Sender, context=file)
    if lacking := _lacking(sender):
        raise file.mistake(*lacking)
    return sender


def _lacking(sender: Sender) -> tuple[Location, str] | None:
    """Return the first key that is missing but required by the sender's other keys, with advice on its value."""
    if not sender.recognise and sender.when is None:
        return ("recognise",), 'it is missing, so list fields that every body has, such as ["check.id"]'
    if sender.resolves == (sender.expires_after is not None):
        choice = 'set either `resolves = true`, if the tool reports the end of an alert, or `expires_after = "4h"`'
        return ("resolves",), choice
    if sender.alert.title is None:
        return ("alert", "title"), "it is missing, so give the field with the name of the rule or check"
    if sender.resolves and sender.alert.status is None:
        return ("alert", "status"), "it is missing, so give the field that says whether the alert is resolved"
    if sender.examples and sender.examples[0].body is None:
        return ("examples", 0, "body"), "it is missing, so paste a body that the tool has sent"
    return None
