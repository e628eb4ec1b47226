"""Edits a configuration exactly as a printed remedy says, knowing nothing but the remedy's words."""

import configparser
import json
import re
import tomllib
from pathlib import Path

_ADDITION = re.compile(r"(?:[Aa]dd|,? and) ((?:(?! and |\badd )[^`])+?) to `([\w.]+)`(?: and `(\w+)`)?")
_ASSIGNMENT = re.compile(r"`(\w+ = [^`]+)`")
_ALSO_SET = re.compile(r"Also set ((?:`\w+`(?:, | and )?)+)")
_SECTION = re.compile(r"\[((?:service|runbook) [^\]]+|host)\]")
_DEFAULTS = re.compile(r"If `(\w+)` is not there yet, also list (.+?), which")
_ALSO_NEEDS = re.compile(r"with `(\w+)` also needs `(\w+)`")
OWN_VALUES = {"purpose": "Flushes the queue", "harm": "Jobs are lost", "undo": "impossible", "context": "shop"}
"""What an admin writes for the keys whose values a remedy leaves open."""


def list_additions(remedy: str) -> list[tuple[str, str]]:
    """Return each key that a remedy adds to, with the text to add."""
    return [(key, text) for text, *keys in _ADDITION.findall(remedy) for key in keys if key]


def list_open_keys(remedy: str) -> list[str]:
    return re.findall(r"`(\w+)`", " ".join(_ALSO_SET.findall(remedy)))


def edit_probe_policy(path: Path, remedy: str, **own_values: str) -> None:
    """Follow a remedy for the host probe's policy file."""
    parser = configparser.ConfigParser(interpolation=None)
    parser.read(path)
    for title in _SECTION.findall(remedy):
        section = dict(parser[title]) if title in parser else {}
        for key, text in list_additions(remedy):
            section[key] = f"{section.get(key, '')} {text}".strip()
        section |= dict(assignment.split(" = ") for assignment in _ASSIGNMENT.findall(remedy))
        parser[title] = section | {key: (OWN_VALUES | own_values)[key] for key in list_open_keys(remedy)}
    with path.open("w") as file:
        parser.write(file)


def edit_table(table: dict, remedy: str) -> dict:
    """Return a table of a TOML file after following a remedy."""
    edited = json.loads(json.dumps(table))
    for key, names in _DEFAULTS.findall(remedy):
        edited.setdefault(key, re.split(", | and ", names))
    for key, text in list_additions(remedy):
        outer, _, inner = key.rpartition(".")
        place = edited.setdefault(outer, {}) if outer else edited
        place[inner] = list(dict.fromkeys((*place.get(inner, ()), *text.replace('"', "").split(", "))))
    for assignment in _ASSIGNMENT.findall(remedy):
        edited |= tomllib.loads(assignment)
    edited |= {key: OWN_VALUES[key] for present, key in _ALSO_NEEDS.findall(remedy) if present in table}
    return edited | {key: OWN_VALUES[key] for key in list_open_keys(remedy)}


def write_toml(path: Path, content: dict) -> Path:
    path.write_text("".join(f"{key} = {_format_value(value)}\n" for key, value in content.items()))
    return path


def _format_value(value: object) -> str:
    if isinstance(value, dict):
        return "{" + ", ".join(f'"{key}" = {_format_value(item)}' for key, item in value.items()) + "}"
    return "[" + ", ".join(map(_format_value, value)) + "]" if isinstance(value, list) else json.dumps(value)
