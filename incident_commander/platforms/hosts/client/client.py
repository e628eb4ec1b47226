"""Sends requests to the probe on one host, and checks its answers, which are untrusted input."""

import asyncio
import base64
import json
import zlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Literal, Protocol

from pydantic import ValidationError

from incident_commander.core.base import JsonObject
from incident_commander.core.hosts import (
    ActionStatus,
    HostReport,
    InspectionAnswer,
    LastingAnswer,
    LogsAnswer,
    Name,
    ProbeAnswer,
    Reported,
    WriteFailure,
)
from incident_commander.core.ports import CallFailed
from incident_commander.core.telemetry import Window

from ..probe.limits import MAX_LOGS_PER_REQUEST, MAX_REQUEST_CHARACTERS, MAX_TIME, MAX_UNPACKED_BYTES
from ..probe.protocol import MODE_REFUSAL

Mode = Literal["read", "act"]

MAX_NAMES_CHARACTERS = MAX_REQUEST_CHARACTERS * 3 // 4 - 200
"""The room for the names of logs in one request, after base64 and the other fields have taken theirs."""


class ProbeFailed(CallFailed):
    """A request to a probe had no usable answer. The message is a clause about the host, and `remedy` says what to do.

    Attributes:
        nothing_done: Whether it is certain that the probe did not start an action.
        is_unreachable: Whether the host itself did not respond, as opposed to refusing our key, for example.
        write_failure: The error, if the probe could not be started because the host cannot write to its disk.
    """

    def __init__(
        self,
        reason: str,
        remedy: str,
        *,
        nothing_done: bool,
        is_unreachable: bool = False,
        write_failure: WriteFailure | None = None,
    ) -> None:
        super().__init__(reason)
        self.remedy = remedy
        self.nothing_done = nothing_done
        self.is_unreachable = is_unreachable
        self.write_failure = write_failure


class ProbeTransport(Protocol):
    """A way to reach the probe on one host."""

    @property
    def max_characters(self) -> int:
        """The length of the longest answer that arrives whole."""

    async def exchange(self, mode: Mode, request: str) -> str:
        """Send one line to the probe, and return its output. Raise ProbeFailed if that fails or takes too long."""


class _Refusal(Reported):
    refused: Name


@dataclass(frozen=True, slots=True)
class ProbeClient:
    """The operations of one host's probe. All times are on the host's clock. Each method may raise ProbeFailed."""

    transport: ProbeTransport

    async def report(self, since: datetime) -> HostReport:
        """Return the host's present state, with its samples and events since a time."""
        request: JsonObject = {"operation": "report", "since": max(0.0, since.timestamp())}
        return await self._ask("read", {**request, "max_characters": self.transport.max_characters}, HostReport)

    async def logs(self, names: Sequence[str], window: Window, max_characters: int | None = None) -> LogsAnswer:
        """Return the lines that were added to logs that the host's report lists, in an answer of limited size."""
        limit = min(self.transport.max_characters, max_characters or self.transport.max_characters)
        times = {"start": window.start.timestamp(), "end": window.end.timestamp()}
        request: JsonObject = {"operation": "logs", **times, "max_characters": limit}
        answers = [await self._ask("read", {**request, "logs": [*batch]}, LogsAnswer) for batch in _batches(names)]
        logs = tuple(log for answer in answers for log in answer.logs)
        return answers[0].model_copy(update={"logs": logs, "is_shortened": any(each.is_shortened for each in answers)})

    async def inspect(self, request: JsonObject, first_line: int = 1) -> InspectionAnswer:
        """Return as many lines as fit about a `file`, a `folder` or `processes`. See `probe/inspecting/`."""
        page: JsonObject = {"first_line": first_line, "max_characters": self.transport.max_characters}
        return await self._ask("read", {**request, **page}, InspectionAnswer)

    async def read_lasting_changes(self, token: str) -> LastingAnswer:
        """Return the present state of the packages and the managed files that the action with this token changed."""
        return await self._ask("read", {"operation": "lasting", "token": token}, LastingAnswer)

    async def status(self, token: str) -> ActionStatus:
        """Return the state of the action with this token."""
        return await self._ask("act", {"operation": "status", "token": token}, ActionStatus)

    async def confirm(self, token: str) -> ActionStatus:
        """Let the action with this token keep its change. Like every request, this has a connection of its own."""
        return await self._ask("act", {"operation": "confirm", "token": token}, ActionStatus)

    async def act(self, request: JsonObject) -> ActionStatus:
        """Start an action, unless its token has been used. `OPERATIONS` in `probe/protocol.py` lists the fields."""
        return await self._ask("act", request, ActionStatus)

    async def _ask[AnswerType: ProbeAnswer](
        self, mode: Mode, request: JsonObject, expected: type[AnswerType]
    ) -> AnswerType:
        line = base64.b64encode(json.dumps(request).encode()).decode()
        if len(line) > MAX_REQUEST_CHARACTERS:  # Systems Manager would quote the request in its error.
            raise ProbeFailed("the request is too long for its probe", "make the change smaller", nothing_done=True)
        return await asyncio.to_thread(read_answer, await self.transport.exchange(mode, line), expected)


def _batches(names: Sequence[str]) -> Iterator[list[str]]:
    """Divide the names of logs among as few requests as possible. There is always at least one."""
    batch: list[str] = []
    for name in names:
        if batch and (len(batch) == MAX_LOGS_PER_REQUEST or len(json.dumps([*batch, name])) > MAX_NAMES_CHARACTERS):
            yield batch
            batch = []
        batch.append(name)
    yield batch


@dataclass(frozen=True, slots=True)
class ListedHost:
    """A host that an admin has listed, or selected by a tag. The server contacts no others.

    Attributes:
        name, aliases: Its names and addresses, from the configuration or from AWS. A report cannot change them.
        source: How it is reached, such as `SSH` or `Systems Manager`.
        can_act: Whether the server has a key or a document for actions on it.
        live: The actions that really run on it. The others are dry runs.
        is_batched: Whether equal requests to it and to other hosts are sent as one, so that many can be read at once.
        account, region: For an EC2 instance, the ID of its account, and its region.
        has_lost_key: Whether it cannot act because the key that the server made is gone, as after a restore.
    """

    name: str
    probe: ProbeClient
    aliases: tuple[str, ...] = ()
    source: str = ""
    can_act: bool = False
    live: tuple[str, ...] = ()
    is_batched: bool = False
    account: str = ""
    has_lost_key: bool = False
    region: str = ""


class Fleet(Protocol):
    """The hosts that the server may contact."""

    async def hosts(self) -> tuple[ListedHost, ...]:
        """Return the hosts, without contacting any. The result is Incomplete if some could not be listed."""


def read_answer[AnswerType: ProbeAnswer](output: str, expected: type[AnswerType]) -> AnswerType:
    """Decode the last line of a probe's output. Earlier lines may come from a login script.

    Raises:
        ProbeFailed: The probe refused the request, or the answer is cut off, too large or invalid.
    """
    try:
        content = json.loads(_decompress_answer(output.strip().rpartition("\n")[2]))
        if isinstance(content, dict) and "refused" in content:
            raise _refusal(_Refusal.model_validate(content).refused, expected)
        answer = expected.model_validate(content)
        _require_plausible_times(answer)
        return answer
    except ValidationError as error:
        field = ".".join(map(str, error.errors()[0]["loc"]))
        raise ProbeFailed(f"its answer has an invalid field {field!r}", _INSTALL_PROBE, nothing_done=False) from error
    except (ValueError, OverflowError, zlib.error, RecursionError) as error:
        reason = "its answer is cut off, too large or not from the probe"
        raise ProbeFailed(reason, _INSTALL_PROBE, nothing_done=False) from error


_CHECK_PROBE = "check /etc/incident-commander/probe.ini on the host"
_CHECK_STATE = "check the present state of the host"
_INSTALL_PROBE = "install the probe that `incident-commander hosts install` prints"
_UPGRADE_PROBE = f"the probe is too old for this action, so {_INSTALL_PROBE}"
_SWAP_KEYS = "the keys seem to be swapped, so exchange read_key and act_key in the hosts file"


def _refusal(reason: str, expected: type[ProbeAnswer]) -> ProbeFailed:
    # An action is also refused because of the host's state, such as a file that has changed, which no setting fixes.
    is_about_state = expected is ActionStatus and "probe.ini" not in reason
    remedy = _CHECK_STATE if is_about_state else _CHECK_PROBE
    if reason.startswith(MODE_REFUSAL):  # The operations that follow depend on the probe's version.
        is_act_key = reason.startswith(f"{MODE_REFUSAL} status")
        remedy = _UPGRADE_PROBE if is_act_key == (expected is ActionStatus) else _SWAP_KEYS
    return ProbeFailed(f"its probe refused the request: {reason.rstrip('.')}", remedy, nothing_done=True)


def _require_plausible_times(part: Reported) -> None:
    """Raise ValueError for a time such as the year 9999, to which the server could not add a duration."""
    for value in vars(part).values():
        if isinstance(value, datetime) and not 0 <= value.timestamp() <= MAX_TIME:
            raise ValueError(f"{value} is not a time on a host")
        for item in value if isinstance(value, tuple) else ():
            if isinstance(item, Reported):
                _require_plausible_times(item)


def _decompress_answer(line: str) -> bytes:
    unpacker = zlib.decompressobj(wbits=16 + zlib.MAX_WBITS)
    content = unpacker.decompress(base64.b64decode(line, validate=True), MAX_UNPACKED_BYTES)
    if not unpacker.eof:
        raise ValueError("the answer does not end")
    return content
