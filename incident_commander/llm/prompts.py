"""Builds prompts from the built-in instructions, followed by the untrusted data.

The data is shortened, masked and placed in delimited blocks.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from pydantic import TypeAdapter

from incident_commander.core.files.toml import read_toml

from .masking import Masks
from .models import ModelTask

PROMPTS_FILE = Path(__file__).with_name("prompts.toml")
MAX_BLOCK_LENGTH = 12_000
"""The maximum length of one block in characters. Longer blocks are truncated and end with a notice."""
MAX_PROMPT_LENGTH = 40_000


@dataclass(frozen=True, slots=True)
class Prompt:
    """A prompt, ready to be sent.

    Attributes:
        masks: The placeholders in the prompt, which are replaced with their values in the answer.
    """

    system: str
    text: str
    masks: Masks


def build_prompt(task: ModelTask, blocks: Mapping[str, str]) -> Prompt:
    """Build the prompt for a task from the given data.

    Args:
        blocks: The untrusted data by name, starting with the most important. Empty blocks are left out.
    """
    masks = Masks()
    parts: list[str] = []
    left = MAX_PROMPT_LENGTH
    for name, text in blocks.items():
        if text:
            shown = _mask_and_shorten_text(text, min(left, MAX_BLOCK_LENGTH), masks)
            left = max(0, left - len(shown))
            parts.append(wrap_untrusted_text(name, shown))
    return Prompt(load_system_prompt(task), "\n\n".join(parts), masks)


def load_system_prompt(task: str) -> str:
    """Return the system prompt of a task, or the one that has this name."""
    words = _words()
    return f"{words['preamble'].strip()}\n\n{words[task].strip()}"


def load_request_text(name: str) -> str:
    """Return a request that follows the data of a later question in a conversation."""
    return _words()[name].strip()


def wrap_untrusted_text(name: str, shown: str) -> str:
    """Wrap masked, untrusted text in a delimited block that the text cannot escape."""
    named = _inert(name).replace('"', "'")
    return f'<data name="{named}">\n{_inert(shown)}\n</data>'


def _mask_and_shorten_text(text: str, max_length: int, masks: Masks) -> str:
    """Mask a text, and then shorten it to `max_length` characters.

    Masking is applied to the first `2 * max_length` characters, so that a secret that crosses the truncation point
    is still recognised.
    """
    masked = masks.mask(text[: 2 * max_length])
    left_out = len(text) - min(len(text), 2 * max_length) + max(0, len(masked) - max_length)
    return masked[:max_length] + (f"\n[{left_out} more characters were left out]" if left_out else "")


def _inert(text: str) -> str:
    """Escape a text so that it cannot end its block or start another, and remove its control characters."""
    shown = text.replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")
    return "".join(each if each.isprintable() or each in "\n\t" else " " for each in shown)


@cache
def _words() -> dict[str, str]:
    return TypeAdapter(dict[str, str]).validate_python(read_toml(PROMPTS_FILE))
