"""Refuses a text that a reviewer could not read in full, or that would not mean what it appears to mean.

Each refusal tells a model how to correct its text. It never quotes that text, because refusals can reach messages.
"""

import re
from collections.abc import Iterator

from incident_commander.core.fixes.possible_fixes import FixRefused
from incident_commander.core.fixes.written import MAX_SCRIPT_CHARACTERS, MAX_SCRIPT_LINES, TextEdit, WrittenFix
from incident_commander.core.privacy.redaction import PLACEHOLDER, redact_secrets

MAX_PATCH_LINES, MAX_PATCH_CHARACTERS = 60, 4000
"""The size of a patch's diff, with its paths and unchanged lines. It fills about three screens of a phone."""
MAX_SCRIPT_BLANKS, MAX_PATCH_BLANKS = 8, 40
"""A longer run of blanks could push the rest of a line out of sight. Configuration files are indented and aligned."""

_PRINTABLE_ASCII = re.compile(r"[ -~]*")
_QUOTED = re.compile(r"""\\.|'[^']*'|"(?:\\.|[^"\\])*\"""", re.DOTALL)
_COMMENT = re.compile(r"(?:^|[\s;&|(])#")
_ESCAPED_OPERATOR = re.compile(r"&(?:amp|lt|gt);")
_ONLY_ASCII = "Write only printable ASCII characters, because others can be invisible or look alike."


def check_written_text(fix: WrittenFix) -> None:
    """Raise FixRefused, with all the reasons, if a text cannot be reviewed."""
    problems = [*(_list_patch_problems(fix) if fix.kind == "patch" else _list_script_problems(fix))]
    if PLACEHOLDER.search(fix.text):
        problems.append("The text has a placeholder for a masked value. A fix cannot use, move or change such a value.")
    elif any(redact_secrets(text) != text for text in (fix.text, *_list_file_texts(fix))):
        problems.append(
            "The text has something that looks like a password, a key or a token. Leave it out, and let the program "
            "read its credentials from its own files."
        )
    if problems:
        raise FixRefused(" ".join(dict.fromkeys(problems)))


def select_new_text(fix: WrittenFix) -> str:
    """Return the script, or the lines that a patch adds. Blanks replace the rest, so that all positions stay."""
    if fix.kind != "patch":
        return fix.text
    return "\n".join(f" {line[1:]}" if line.startswith("+") else " " * len(line) for line in fix.text.split("\n"))


def _list_script_problems(fix: WrittenFix) -> Iterator[str]:
    lines = fix.script.split("\n")
    if fix.edits or not fix.script.strip():
        yield "A command needs a `script`, and no `edits`."
    if len(lines) > MAX_SCRIPT_LINES or len(fix.script) > MAX_SCRIPT_CHARACTERS:
        yield f"A script may have at most {MAX_SCRIPT_LINES} lines and {MAX_SCRIPT_CHARACTERS:,} characters."
    if not all(map(_PRINTABLE_ASCII.fullmatch, lines)):
        yield f"{_ONLY_ASCII} Use spaces instead of tabs."
    if " " * (MAX_SCRIPT_BLANKS + 1) in fix.script:
        yield f"A script may have at most {MAX_SCRIPT_BLANKS} spaces in a row."
    # A comment could vouch for a script, to its reviewer and to the model that explains it.
    if _COMMENT.search(_QUOTED.sub("x", fix.script)):
        yield "A script may have no comments, and no line that names its interpreter."
    if _ESCAPED_OPERATOR.search(_QUOTED.sub("x", fix.script)):
        yield "Write the characters &, < and > themselves. They are escaped only in the data."


def _list_patch_problems(fix: WrittenFix) -> Iterator[str]:
    if fix.script or not fix.edits:
        yield "A patch needs `edits`, and no `script`."
    if fix.text.count("\n") >= MAX_PATCH_LINES or len(fix.text) > MAX_PATCH_CHARACTERS:
        yield f"A patch may have at most {MAX_PATCH_LINES} lines and {MAX_PATCH_CHARACTERS:,} characters as a diff."
    for edit in fix.edits:
        yield from _list_edit_problems(edit)


def _list_edit_problems(edit: TextEdit) -> Iterator[str]:
    """Lines that the file already has may be in any language, as long as each character can be seen."""
    added = [line.expandtabs() for line in edit.after if line not in edit.before]
    if edit.before == edit.after:
        yield "An edit changes nothing, because its `before` and `after` are the same."
    if not edit.path.startswith("/"):
        yield "An edit needs the absolute path of its file."
    if not all(map(_PRINTABLE_ASCII.fullmatch, (edit.path, *added))):
        yield _ONLY_ASCII
    if not all(line.expandtabs().isprintable() for line in edit.before):
        yield "A line in `before` has an invisible character, so a patch cannot include that line."
    if any(" " * (MAX_PATCH_BLANKS + 1) in line for line in added):
        yield f"A new line may have at most {MAX_PATCH_BLANKS} spaces in a row."


def _list_file_texts(fix: WrittenFix) -> list[str]:
    """Return the lines of the edits as a file has them, because the markers of a diff can hide a secret's name."""
    return ["\n".join(lines) for edit in fix.edits for lines in (edit.before, edit.after)]
