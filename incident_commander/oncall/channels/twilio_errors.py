"""Explains Twilio's error codes, and the statuses in its delivery reports."""

import re
from collections import Counter
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Self

from pydantic import Field, model_validator

from incident_commander.core.base import Value
from incident_commander.core.files.toml import load_toml
from incident_commander.core.oncall.notification import PageOutcome

OPTED_OUT, ACCOUNT_SUSPENDED, TRIAL_ACCOUNT = "21610", "20005", "10002"

_CODE = "[1-9][0-9]{0,7}"
_MISSED_TEXTS: dict[str, tuple[PageOutcome, str]] = {
    "undelivered": ("undelivered", "the text message was not delivered"),
    "failed": ("undelivered", "the text message could not be sent"),
    "canceled": ("undelivered", "the text message was cancelled"),
}
_MISSED_CALLS: dict[str, tuple[PageOutcome, str]] = {
    "failed": ("undelivered", "the call could not be connected"),
    "canceled": ("unanswered", "the call was cancelled"),
    "busy": ("unanswered", "the line was busy"),
    "no-answer": ("unanswered", "the call was not answered"),
    "completed": ("unanswered", "the call ended without a key press, and may have reached voicemail"),
}


class _Error(Value):
    codes: tuple[int, ...] = Field(min_length=1)
    cause: str = Field(min_length=1)
    remedy: str = Field(min_length=1)


class _Errors(Value):
    errors: tuple[_Error, ...]

    @model_validator(mode="after")
    def _check_codes(self) -> Self:
        counts = Counter(code for error in self.errors for code in error.codes)
        if repeated := [code for code, count in counts.items() if count > 1]:
            raise ValueError(f"the code {repeated[0]} is listed twice; keep one entry")
        return self


@dataclass(frozen=True, slots=True)
class DeliveryReport:
    """Twilio's status of a text message or a call. A status that is not final, such as `sent`, proves nothing."""

    is_call: bool
    status: str
    error_code: str = ""

    @property
    def has_arrived(self) -> bool:
        """Whether the phone has received the text, or the call was picked up, possibly by voicemail."""
        return self.status in (("in-progress", "completed") if self.is_call else ("delivered", "read"))

    @property
    def outcome(self) -> PageOutcome:
        """How a page with this status was missed, or an empty string if it was not."""
        return self._missed[0]

    @property
    def reason(self) -> str:
        """Why a page was missed, with the remedy. It is a sentence without its capital letter and its full stop."""
        if is_error_code(self.error_code):
            return f"{self._missed[1]} (Twilio error {self.error_code}): {explain_error(self.error_code)}"
        if self.outcome == "undelivered":
            return f"{self._missed[1]}; check the person's number, and the logs in the Twilio Console"
        return self._missed[1]

    @property
    def _missed(self) -> tuple[PageOutcome, str]:
        return (_MISSED_CALLS if self.is_call else _MISSED_TEXTS).get(self.status, ("", ""))


def is_error_code(text: str) -> bool:
    """Return whether a text has the form of an error code, so that it is safe to show."""
    return re.fullmatch(_CODE, text) is not None


def explain_error(code: str) -> str:
    """Return the cause of an error and its remedy, or where Twilio documents a code that is not in the table."""
    return _load_explanations().get(code) or f"see https://www.twilio.com/docs/api/errors/{code}"


def has_known_cause(failure: str) -> bool:
    """Return whether a failure is explained by the table, and was therefore not caused by the request's content."""
    return failure.endswith(tuple(_load_explanations().values()))


@cache
def _load_explanations() -> dict[str, str]:
    table = load_toml(Path(__file__).with_suffix(".toml"), _Errors)
    return {str(code): f"{error.cause}; {error.remedy}" for error in table.errors for code in error.codes}
