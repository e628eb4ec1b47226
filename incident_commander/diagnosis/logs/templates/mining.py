"""Extracts templates from log lines."""

import itertools
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Self

from .condensing import condense_tokens
from .covering import TemplateIndex
from .scanning import VARIABLE, Form, LogTokeniser
from .varying import unify_templates

MAX_FORMS = 10_000
"""The default for the number of distinct token sequences that are compared. It trades run time for fewer templates."""


@dataclass(frozen=True, slots=True, eq=False)
class LogTemplate:
    """The common part of a group of similar log lines.

    Instances are compared by identity, and each mining run creates one instance per template.

    Attributes:
        text: One of the lines, with variable parts shown as `<*>`. This is untrusted text.
        form: The template's tokens.
    """

    text: str
    form: Form

    def matches(self, line: str) -> bool:
        """Return whether a line matches the template, where `<*>` matches anything and whitespace is ignored."""
        first, *others = "".join(self.text.split()).split(VARIABLE)
        rest = "".join(line.split())
        if not others:
            return rest == first
        if not rest.startswith(first):
            return False
        rest = rest.removeprefix(first)
        for part in filter(None, others[:-1]):
            _, separator, rest = rest.partition(part)
            if not separator:
                return False
        return rest.endswith(others[-1])


class Templates:
    """The templates mined from a log, which can also be used to classify new lines."""

    def __init__(self, scanner: LogTokeniser, known: dict[Form, LogTemplate], constants: frozenset[str]) -> None:
        self._scanner = scanner
        self._known = known
        self._by_form = {template.form: template for template in known.values()}
        self._cover = TemplateIndex(self._by_form, constants)

    def __len__(self) -> int:
        return len(self._by_form)

    def of(self, line: str) -> LogTemplate | None:
        """Return the template that matches a line, or None."""
        tokens = self._scanner.tokens(line)
        if tokens in self._known:
            return self._known[tokens]
        general = self._cover.of(condense_tokens(tokens))
        return None if general is None else self._by_form[general]


class Mined(tuple[LogTemplate, ...]):
    """The template of each line of a log, in the order of the lines. `templates` classifies further lines."""

    templates: Templates

    def __new__(cls, templates: Templates, of_lines: Iterable[LogTemplate]) -> Self:
        mined = super().__new__(cls, of_lines)
        mined.templates = templates
        return mined

    def __getnewargs__(self) -> tuple[Templates, tuple[LogTemplate, ...]]:
        return self.templates, self.of_lines

    @property
    def of_lines(self) -> tuple[LogTemplate, ...]:
        """The template of each line, as a plain tuple."""
        return tuple(self)


def mine_templates(lines: Iterable[str], constants: frozenset[str] = frozenset(), most_forms: int = MAX_FORMS) -> Mined:
    """Return the template of each line.

    The grouping does not depend on the order of the lines, unless the limit `most_forms` is exceeded.

    Args:
        lines: The log messages, without their timestamp, level and source prefixes.
        constants: Words that are never variables, such as service names.
        most_forms: The maximum number of distinct token sequences to compare with each other, which limits the run
            time. Beyond this limit, a line is assigned to a matching template if one exists, and otherwise gets its own
            template.
    """
    scanner = LogTokeniser(constants)
    forms: list[Form] = []
    of_line: dict[str, Form] = {}
    examples: dict[Form, str] = {}
    for line in lines:
        form = of_line.get(line)
        if form is None:
            form = of_line[line] = scanner.tokens(line)
            examples.setdefault(form, line)
        forms.append(form)
    of_form = _template_of_each_form(examples, constants, most_forms)
    return Mined(Templates(scanner, of_form, constants), (of_form[form] for form in forms))


def _template_of_each_form(
    examples: dict[Form, str], constants: frozenset[str], max_forms: int
) -> dict[Form, LogTemplate]:
    """Return the template of each token sequence, given a line with that sequence."""
    unified = unify_templates(itertools.islice(examples, max_forms), constants)
    cover = TemplateIndex(unified.values(), constants)
    templates: dict[Form, LogTemplate] = {}
    of_form: dict[Form, LogTemplate] = {}
    for form, line in examples.items():
        general = unified.get(form)
        if general is None:  # The form is beyond the limit.
            general = condense_tokens(form)
            general = cover.of(general) or general
        if general not in templates:
            templates[general] = LogTemplate(_text_of(general, line), general)
        of_form[form] = templates[general]
    return of_form


def _text_of(form: Form, line: str) -> str:
    """Convert a token sequence to text, copying the spacing from an example line."""
    text = ""
    at = 0
    for token in " ".join(form).split(" "):
        if token == VARIABLE:
            text += (" " if line[at : at + 1].isspace() else "") + token
            continue
        word = token.removesuffix(VARIABLE)
        start = _find_word(word, line, at)
        follows_space = line[start - 1].isspace() if start > 0 else not text.endswith(VARIABLE)
        text += f" {token}" if text and follows_space else token
        at = max(at, start + len(word))
    return text


def _find_word(word: str, line: str, at: int) -> int:
    """Return the position of the next occurrence of `word` that is not inside another word, or -1 if there is none."""
    start = line.find(word, at)
    while start > 0 and word[:1].isalnum() and (line[start - 1].isalnum() or line[start - 1] == "_"):
        start = line.find(word, start + 1)
    return start
