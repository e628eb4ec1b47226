"""Reads the `[runbook NAME]` sections of the policy file."""

from __future__ import annotations

import configparser
import os
import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ..commands import INTERPRETERS, WRAPPERS, describe_shell_syntax, split_command
from ..limits import MAX_RUNBOOK_VALUES
from ..policy_values import read_policy_flag

SHIPPED_RUNBOOK_NAMES = ("renew-certificate", "end-blocking-session", "rotate-logs", "reload")
UNDO_STATEMENTS = ("impossible", "unnecessary")
"""What `undo` can say instead of naming another runbook."""
PARAMETER_KEY = re.compile(r"parameters\.([a-z][a-z0-9_]{0,39})\.(choices|range|list)")
PARAMETER_VALUE = re.compile(r"[A-Za-z0-9/][\w.:/@+=-]{0,199}", re.ASCII)
"""A value that no program takes for an option, and that means nothing to a shell."""
CODE_OPTION = re.compile(r"-\w*[ceErS]|--(?:command|eval|split-string).*")
SHELL_STARTERS = frozenset(("ssh", "su", "watch"))
"""Programs that hand their arguments to a shell."""


class Parameter(NamedTuple):
    """A parameter. `form` is `choices`, `range` or `list`, and `words` are its choices, its bounds or its command."""

    form: str
    words: list[str]


class Runbook(NamedTuple):
    """A runbook of a service. If it has a `warning`, it is off. One that comes with the probe has no `command`."""

    service: str
    command: list[str]
    parameters: dict[str, Parameter]
    purpose: str = ""
    harm: str = ""
    undo: str = ""
    fixes: Sequence[str] = ()
    propose: bool = False
    warning: str = ""


def read_runbook_sections(sections: dict[str, configparser.SectionProxy]) -> dict[str, Runbook]:
    """Return the runbooks by their names. Raises ValueError if one has no service or no command."""
    runbooks = {name: _read_runbook_section(section) for name, section in sections.items()}
    for name, runbook in runbooks.items():
        if not runbook.warning and (mistake := _find_undo_mistake(runbook, runbooks)):
            runbooks[name] = runbook._replace(warning=f"[runbook {name}] is off, because {mistake}.")
    return runbooks


def _read_runbook_section(section: configparser.SectionProxy) -> Runbook:
    if not section.get("service") or not section.get("command"):
        raise ValueError(f"[{section.name}] needs the keys service and command")
    keys = [match for match in map(PARAMETER_KEY.fullmatch, section) if match]
    undo = section.get("undo", "")
    runbook = Runbook(
        service=section["service"].removesuffix(".service"),
        command=split_command(section["command"]),
        parameters={key[1]: _read_parameter(key[2], section[key[0]]) for key in keys},
        purpose=" ".join(section.get("purpose", "").split()),
        harm=" ".join(section.get("harm", "").split()),
        undo=undo.lower() if undo.lower() in UNDO_STATEMENTS else undo,
        fixes=section.get("fixes", "").replace(",", " ").lower().split(),
        propose=read_policy_flag(section.parser, section.name, "propose", default=False),
    )
    commands = ["command", *(key[0] for key in keys if key[2] == "list")]
    warnings = [describe_shell_syntax(section, key, ["the runbook"]) for key in commands]
    warnings += [f"[{section.name}] is off, because {mistake}." for mistake in _list_runbook_mistakes(runbook)]
    if len(keys) > len(runbook.parameters):
        warnings.append(f"[{section.name}] is off, because a parameter has more than one of choices, range and list.")
    return runbook._replace(warning=next(filter(None, warnings), ""))


def _read_parameter(form: str, text: str) -> Parameter:
    return Parameter(form, split_command(text) if form == "list" else text.replace(",", " ").split())


def _list_runbook_mistakes(runbook: Runbook) -> Iterator[str]:
    if runbook.propose and not (runbook.purpose and runbook.harm and runbook.undo):
        yield "`propose` also needs `purpose`, `harm` and `undo`"
    for name, (form, words) in runbook.parameters.items():
        if form == "range" and not _is_parameter_range(words):
            yield f"the range of {name} must be two whole numbers of 0 or more, with the lower one first"
        elif not words or (form == "choices" and len(words) > MAX_RUNBOOK_VALUES):
            yield f"{name} needs between 1 and {MAX_RUNBOOK_VALUES} values"
        elif form == "choices" and not all(map(PARAMETER_VALUE.fullmatch, words)):
            yield f"a choice of {name} could be read as an option, or has a character that a shell would interpret"
        yield from _list_placeholder_mistakes(f"{{{name}}}", runbook.command)


def _is_parameter_range(words: Sequence[str]) -> bool:
    return re.fullmatch(r"[0-9]{1,15} [0-9]{1,15}", " ".join(words)) is not None and int(words[0]) < int(words[1])


def _list_placeholder_mistakes(placeholder: str, command: Sequence[str]) -> Iterator[str]:
    if any(placeholder in word and word != placeholder for word in command):
        yield f"{placeholder} must be a whole argument of `command`, and never part of a script or of another argument"
    elif placeholder not in command:
        yield f"`command` does not use {placeholder}"
    elif any(word == placeholder and _is_run_as_code(command[:index]) for index, word in enumerate(command)):
        yield f"{placeholder} would be run as a program, or pass through a shell. Give it to a script file instead"


def _is_run_as_code(earlier: Sequence[str]) -> bool:
    """Return whether the word that follows some words of a command is a program, or reaches a shell."""
    names = [os.path.basename(word) for word in earlier]
    if not names or not SHELL_STARTERS.isdisjoint(names) or names[-1] in WRAPPERS or INTERPRETERS.fullmatch(names[-1]):
        return True
    if names[-1] in ("-c", "--command") and not WRAPPERS.isdisjoint(names):
        return True
    for index, name in enumerate(names):
        if INTERPRETERS.fullmatch(name) and any(map(CODE_OPTION.fullmatch, _leading_options(earlier[index + 1 :]))):
            return True
    return False


def _leading_options(words: Sequence[str]) -> Iterator[str]:
    """Yield an interpreter's own options, which end at the path of its script."""
    for word in words:
        if not word.startswith("-") and re.search(r"[/.]", word):
            return
        yield word


def _find_undo_mistake(runbook: Runbook, runbooks: dict[str, Runbook]) -> str:
    if runbook.undo in ("", *UNDO_STATEMENTS):
        return ""
    undo = runbooks.get(runbook.undo)
    if undo is None or undo.service != runbook.service or undo.warning:
        return "`undo` must be impossible, unnecessary, or the name of a working runbook of the same service"
    if missing := sorted(undo.parameters.keys() - runbook.parameters.keys()):
        return f"it has no value for the parameter {missing[0]} of {runbook.undo}"
    return ""
