"""Holds the admin's choice of whether messages may contain a language model's own words."""

from dataclasses import dataclass


@dataclass(slots=True)
class MessageText:
    """The current value of `Settings.ai_text_in_messages`.

    Each process has one instance. Setup changes it while the server runs, so read it whenever a message is written.
    """

    may_quote_model: bool = False
