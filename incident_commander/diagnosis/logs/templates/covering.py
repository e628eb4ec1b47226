"""Looks up the general template for a token sequence in an index, instead of trying every template."""

from collections.abc import Iterable

from .scanning import VARIABLE, Form, is_mark


class TemplateIndex:
    """An index of templates, keyed by the positions of their variables.

    Lookups are fast, because the number of distinct position sets stays small even when there are many templates. A
    form is the sequence of tokens in a log line or a template. Words in `constants` are never replaced by a variable.
    """

    def __init__(self, forms: Iterable[Form], constants: frozenset[str] = frozenset()) -> None:
        self._constants = constants
        patterns: dict[int, dict[tuple[int, ...], set[Form]]] = {}
        for form in forms:
            holes = tuple(i for i, token in enumerate(form) if token == VARIABLE)
            patterns.setdefault(len(form), {}).setdefault(holes, set()).add(form)
        self._patterns = {
            length: sorted(by_holes.items(), key=lambda pattern: (len(pattern[0]), pattern[0]))
            for length, by_holes in patterns.items()
        }

    def of(self, form: Form) -> Form | None:
        """Return the most specific template that matches a token sequence, or None if none matches.

        The most specific template has the fewest variables, and may be the sequence itself.
        """
        for holes, forms in self._patterns.get(len(form), ()):
            if any(form[i] in self._constants or is_mark(form[i]) for i in holes):
                continue
            blanked = list(form)
            for i in holes:
                blanked[i] = VARIABLE
            template = tuple(blanked)
            if template in forms:
                return template
        return None
