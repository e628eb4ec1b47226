"""Every TOML file of a user is read as editors save it, and a mistake is reported with its line and cause."""

import re
from pathlib import Path
from typing import Literal

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

import incident_commander
from incident_commander.core.base import Value
from incident_commander.core.files.toml import MAX_TOML_BYTES, TomlError, load_toml, parse_toml, read_toml
from incident_commander.fixes.policy.policy_file import load_policy
from incident_commander.telemetry.prometheus.queries import load_queries

TEXT = '# Zoë wrote this.\nname = "café"\n\n[[doors]]\nside = "left"\n'
SAVED = {
    "a byte order mark": lambda text: text.encode("utf-8-sig"),
    "two byte order marks": lambda text: f"\ufeff{text}".encode("utf-8-sig"),
    "UTF-16": lambda text: text.replace("\n", "\r\n").encode("utf-16"),
    "UTF-16 without a mark": lambda text: text.encode("utf-16-le"),
    "UTF-16, big-endian": lambda text: text.encode("utf-16-be"),
    "UTF-32": lambda text: text.encode("utf-32"),
    "Windows-1252": lambda text: text.encode("cp1252"),
    "carriage returns": lambda text: text.replace("\n", "\r").encode(),
    "the end-of-file mark of DOS": lambda text: f"{text}\x1a".encode(),
}


class Door(Value):
    side: Literal["left", "right"]
    width: int | str = 1


class House(Value):
    name: str
    doors: tuple[Door, ...] = ()


@pytest.fixture
def path(tmp_path):
    return tmp_path / "house.toml"


@pytest.mark.parametrize("form", SAVED)
def test_a_file_is_read_however_it_was_saved(path, form):
    path.write_bytes(SAVED[form](TEXT))
    assert load_toml(path, House) == House(name="café", doors=(Door(side="left"),))


@pytest.mark.parametrize(
    ("load", "text"),
    [(load_policy, 'name = "café"\n'), (load_queries, "# café\nreplace = false\n")],
    ids=["policy", "queries"],
)
def test_the_files_of_users_are_read_with_a_byte_order_mark(path, load, text):
    path.write_text(text, "utf-8")
    clean = load(path)
    path.write_text(text, "utf-8-sig")
    assert load(path) == clean


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        ("name = \u201chunter2\u201d", "curly quotes"),
        ('name\u00a0= "hunter2"', "non-breaking"),
        ('name = "C:\\Users\\hunter2"', "single quotes"),
        ("name = True", "lower case"),
        ("name = hunter2", "put text in straight quotes"),
        ('name: "hunter2"', "equals sign"),
        ("```toml", "remove the ```"),
    ],
)
def test_a_line_that_is_not_toml_is_explained_without_quoting_it(path, line, cause):
    path.write_text(f"# a house\n{line}\n")
    with pytest.raises(TomlError, match=rf"house\.toml is not TOML: .*line 2.*{cause}") as caught:
        read_toml(path)
    assert "hunter2" not in str(caught.value)


@pytest.mark.parametrize(
    ("old", "new", "said"),
    [
        ("side =", "sied =", ":5: doors.0.sied: unknown key; do you mean 'side'?"),
        ('side = "left"', "", ":4: doors.0.side: it is missing"),
        ("left", "Left", ":5: doors.0.side: 'Left': Input should be 'left' or 'right'; do you mean 'left'?"),
        ('"left"', '"left"\nwidth = []', ":6: doors.0.width: Input should be a valid integer"),
    ],
)
def test_a_wrong_value_is_reported_with_its_line_and_key(path, old, new, said):
    path.write_text(TEXT.replace(old, new))
    with pytest.raises(TomlError, match=re.escape(said)):
        load_toml(path, House)


@pytest.mark.parametrize(
    ("content", "said"),
    [
        (b"#" * (MAX_TOML_BYTES + 1), "has more than 4,194,304 bytes"),
        (b"a = " + b"[" * 5_000, "nested too deeply"),
        (b"{\\rtf1\\ansi name = 1}", "save it as plain text"),
    ],
    ids=["large", "deep", "rich text"],
)
def test_a_file_that_cannot_be_configuration_is_refused(path, content, said):
    path.write_bytes(content)
    with pytest.raises(TomlError, match=said):
        read_toml(path)


@settings(max_examples=200, derandomize=True, deadline=None)
@given(st.text("ab =\"'[]{}.,#\\\n\r1\u201c", max_size=30))
def test_any_text_is_parsed_or_refused_with_a_place(text):
    try:
        said = "parsed" if isinstance(parse_toml(text), dict) else ""
    except TomlError as error:
        said = str(error)
    assert re.search("parsed|at line|at end of document", said)


def test_only_one_module_parses_toml():
    package = Path(incident_commander.__file__).parent
    parsing = [path for path in package.rglob("*.py") if b"import tomllib" in path.read_bytes()]
    # The import hook is installed before any other module of the package can be imported.
    assert sorted(parsing) == [package / "core" / "files" / "toml.py", package / "moved_modules.py"]
