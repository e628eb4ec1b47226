"""Generates the command-line reference from the commands' help text."""

import inspect
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Literal, get_args, get_origin

import typer.main
from typer.core import TyperArgument, TyperCommand, TyperGroup, TyperOption

from ..cli import COMMANDS, build_command_line
from .markdown import format_code_list, format_markdown_table

_Command = TyperCommand | TyperGroup
_VALUES: dict[object, str] = {int: "N", float: "NUMBER", Path: "PATH"}
_GUIDES = {
    "how-to/setup.md": ("init",),
    "running/install.md": ("up", "build-pages"),
    "running/operating.md": ("worker", "backup", "restore", "secret-key", "doctor", "migrate"),
    "running/sign-in.md": ("sign-in", "operator-token", "people"),
    "running/deploy.md": ("deploy",),
    "how-to/sender-files.md": ("alerts",),
    "how-to/paging.md": ("notify",),
    "how-to/approvals.md": ("kill-switch", "trust"),
    "how-to/backtest.md": ("backtest", "shadow"),
    "how-to/risks.md": ("risks",),
    "how-to/confirm-causes.md": ("learning",),
    "how-to/recorded-incidents.md": ("diagnose", "incident"),
    "how-to/reports.md": ("report", "demo"),
    "how-to/practice.md": ("scenario",),
    "concepts/memory.md": ("memory",),
    "concepts/ledger.md": ("ledger",),
    "concepts/voting.md": ("certificate",),
    "integrations/mcp.md": ("mcp",),
    "integrations/aws-ai-services.md": ("setup", "knowledge"),
    "development/benchmarks.md": ("bench",),
}
"""The documentation page that explains when to use each command."""


def format_command_overview() -> str:
    """Return a table with one row for each top-level command."""
    rows = ((f"[`{name}`](#{name})", _summary(command)) for name, command in _top_level())
    return format_markdown_table(("Command", "What it does"), rows)


def format_command_details() -> str:
    """Return a section for each command and subcommand."""
    return "\n\n".join(part for name, command in _top_level() for part in _sections(name, command))


def _top_level() -> list[tuple[str, _Command]]:
    return sorted(_subcommands(typer.main.get_command(build_command_line())), key=lambda each: COMMANDS.index(each[0]))


def _subcommands(command: object) -> list[tuple[str, _Command]]:
    found = command.commands.items() if isinstance(command, TyperGroup) else ()
    return [(name, each) for name, each in found if isinstance(each, _Command) and not each.hidden]


def _sections(name: str, command: _Command) -> Iterator[str]:
    yield f"{'###' if ' ' in name else '##'} `{name}`"
    yield _help(command) + "".join(f" See [the guide](../{page})." for page in _GUIDES if name in _GUIDES[page])
    if name == "bench":
        yield "Run `incident-commander bench NAME --help` to see a benchmark's options."
        rows = ((f"`bench {subname}`", _summary(subcommand)) for subname, subcommand in _subcommands(command))
        yield format_markdown_table(("Command", "What it does"), rows)
        return
    shown = [each for each in command.params if isinstance(each, TyperArgument | TyperOption) and not each.hidden]
    if shown or not _subcommands(command):
        words = [_written(each) if each.required else f"[{_written(each)}]" for each in shown if _is_in_usage(each)]
        options = ["[OPTIONS]"] if len(words) < len(shown) else []
        yield f"```text\n{' '.join(['incident-commander', name, *words, *options])}\n```"
    if shown:
        yield format_markdown_table(
            ("Argument or option", "Meaning"), ((f"`{_written(each)}`", _meaning(each)) for each in shown)
        )
    for subname, subcommand in _subcommands(command):
        yield from _sections(f"{name} {subname}", subcommand)


def _is_in_usage(parameter: TyperArgument | TyperOption) -> bool:
    return parameter.required or isinstance(parameter, TyperArgument)


def _written(parameter: TyperArgument | TyperOption) -> str:
    """Return a parameter as it is typed on the command line, such as `--port N`."""
    if isinstance(parameter, TyperArgument):
        return (parameter.metavar or parameter.name or "").upper().rstrip(".") + ("..." if parameter.nargs < 0 else "")
    flags = " / ".join((*parameter.opts, *parameter.secondary_opts))
    kind: object = parameter.type_descriptor.annotation
    kind = get_args(kind)[0] if get_origin(kind) is list else kind
    value = parameter.metavar or _VALUES.get(kind, "VALUE")
    return flags if parameter.is_flag else f"{flags} {value}"


def _meaning(parameter: TyperArgument | TyperOption) -> str:
    text = re.sub(r"\[default: (.*)\]", r"Default: \1.", parameter.help or "")
    kind: object = parameter.type_descriptor.annotation
    if get_origin(kind) is Literal:
        text += f" Values: {format_code_list(get_args(kind))}."
    default = parameter.default
    if isinstance(default, bool) and parameter.secondary_opts:
        text += f" Default: `{(parameter.opts if default else parameter.secondary_opts)[0]}`."
    elif not isinstance(default, bool) and default not in (None, "", [], ()) and "Default:" not in text:
        text += f" Default: `{default}`."
    return _as_markdown(text)


def _summary(command: _Command) -> str:
    return re.split(r"(?<=\.)\s", _help(command))[0]


def _help(command: _Command) -> str:
    return _as_markdown(inspect.cleandoc(command.help or ""))


def _as_markdown(text: str) -> str:
    """Format the options, variables and patterns in a help text as Markdown code."""
    code = r"`[^`]*`|(?<![\w-])(--[a-z-]+|IC_[A-Z_]+|[^\s`]*[*<][^\s`]*?(?=[.,]?(?:\s|$)))"
    return re.sub(code, lambda found: f"`{found[1]}`" if found[1] else found[0], text)
