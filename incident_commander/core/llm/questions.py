"""Defines the questions that people ask about an incident, and the answers from stored data or from a language
model.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from ..base import Value

MAX_QUESTION_LENGTH = 300
"""The maximum length of a question, in characters."""


class CitableFact(Value):
    """One line of evidence that an answer can cite.

    Attributes:
        href: The URL of the tab that shows the evidence. Empty if a model found the evidence with a tool or in a
            runbook.
        source: Where the model read the evidence, if `href` is empty.
    """

    text: str
    href: str = ""
    is_change: bool = False
    source: str = ""


class LocalAnswer(Value):
    """An answer that was built from stored data.

    `by` says what produced the answer, and `command` is a command that carries out the answer's advice.
    """

    text: str = ""
    command: str = ""
    by: str = ""
    facts: tuple[CitableFact, ...] = ()


class Statement(Value):
    """A sentence of a model's answer, with the lines in which its quotations were found."""

    text: str
    facts: tuple[CitableFact, ...]


class ModelReply(Value):
    """The part of a language model's answer that has been received so far.

    Attributes:
        tools: The tools that the model called, each with the service that was queried.
        dropped: The number of statements that were removed because their citations could not be verified.
        notes: Remarks about the answer, as sentences. If there are no statements, the notes explain why.
    """

    statements: tuple[Statement, ...] = ()
    tools: tuple[str, ...] = ()
    dropped: int = 0
    model: str = ""
    notes: tuple[str, ...] = ()


class Exchange(Value):
    """A question with its answer.

    People see the model's statements if there are any, and otherwise the answer in `stored`.

    Attributes:
        by: The text that tells readers which model made the statements.
        note: A note that explains any missing statements and any data that the model could not read.
    """

    id: str
    question: str
    stored: LocalAnswer = LocalAnswer()
    statements: tuple[Statement, ...] = ()
    tools: tuple[str, ...] = ()
    by: str = ""
    note: str = ""
    is_running: bool = False

    def with_reply(self, reply: ModelReply, *, is_running: bool = False) -> Exchange:
        """Return a copy of this exchange that includes the model's reply."""
        notes = list(reply.notes)
        if reply.dropped == 1:
            notes.append("1 statement by the model was removed, because it was not backed by the evidence.")
        elif reply.dropped:
            notes.append(
                f"{reply.dropped} statements by the model were removed, because they were not backed by the evidence."
            )
        model = f"the model {reply.model}" if reply.model else "a language model"
        return self.updated(
            {
                "statements": reply.statements,
                "tools": reply.tools,
                "by": f"Written by {model}. Its quotations were checked, but its conclusions can be wrong.",
                "note": " ".join(notes),
                "is_running": is_running,
            }
        )


@dataclass(frozen=True, slots=True)
class Inquiry:
    """A question for a language model, with its context.

    Attributes:
        facts: The stored facts, most relevant first. The person who asked is allowed to see all of them.
        earlier: The conversation so far, oldest first.
        services: The services of the incident.
        within: The lower-case names of the services whose data the model's tools may read. If it is None, the model may
            read all services, and may also use PromQL, runbooks and the team's own tools.
        may_read_diffs: Whether the model may read the diffs of files on hosts.
    """

    question: str
    facts: Sequence[CitableFact]
    earlier: Sequence[Exchange] = ()
    services: Sequence[str] = ()
    within: Sequence[str] | None = None
    may_read_diffs: bool = False
