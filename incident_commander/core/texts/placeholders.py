"""Recognises a placeholder of a shell, a template or a manual that has been left in a value."""

import re

_FORMS = {
    "${NAME}": r"\$\{[A-Za-z_][^{}]*}",
    "{{ NAME }}": r"\$?\{\{[^{}]*[A-Za-z][^{}]*}}",
    "$(COMMAND)": r"\$\([A-Za-z][^()]*\)",
    # A password may contain `$`, so only a whole word in the style of a variable counts.
    "$NAME": r"(?<![\w$])\$([A-Z]+|[A-Z][A-Z\d]*_[A-Z\d_]+|[a-z]+_[a-z_]+|env:\w+)(?=$|[/:@?&,\"])",
    # In a URL, `%C3%A9` is an encoded letter.
    "%NAME%": r"%(?![\dA-Fa-f]{2}[^_%]*%[\dA-Fa-f]{2})[A-Za-z]\w*%(?![\dA-Fa-f]{2})",
    "<NAME>": r"(?<!\?P)<[A-Za-z][\w -]*>(?!\w)",
    "YOUR_NAME": r"\bYOUR[_-][A-Z_-]+\b",
    "{NAME}": r"://.*\{[A-Za-z]\w*}",
}
"""The pattern of each form of placeholder. Messages show only the form, because the value may be a secret."""
_AUTHORISATION = re.compile(r"^.*\b(Bearer|Basic|Token) ")


def find_placeholder_form(text: str) -> str:
    """Return the form of a placeholder in a value, such as `${NAME}`, or an empty string. A sentence may have any."""
    for form, pattern in _FORMS.items():
        rest, count = re.subn(pattern, "", text.strip()[:4096])
        if count and " " not in _AUTHORISATION.sub("", rest):
            return form
    return ""
