"""Follows a tutorial as it is written, in terminals and in a browser.

| In the Markdown | The reader |
|---|---|
| A `sh` block | runs it in a new terminal, and waits for its end unless it starts a server |
| A `text` block | waits until a terminal has shown it |
| A quotation | waits until the page shows each of its paragraphs |
| Open `<URL>`, press `**Button**`, select `**Link**` | does that in the browser |
| Open the link | opens the sign-in link that a terminal has shown |
| Enter `text` as the `**Label**` | fills in the field |
| Any other `**text**` | waits until the page shows it |
| Press Ctrl-C | interrupts the servers, and checks that they leave no process behind |

In expected output, `...` stands for any text.
"""

import os
import re
import signal
import sys
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path

from playwright.sync_api import Browser, Locator, Page, expect

from tests.e2e.conftest import START_SECONDS, Viewer
from tests.example_shop import copy_shop
from tests.running import REPOSITORY, ProcessGroup, wait_until
from tests.terminal import recorded_terminal

_STEP = re.compile(
    r"^```sh\n(?P<run>.*?)^```|^```text\n(?P<printed>.*?)\n```|^> (?P<shown>[^\n]+)"
    r"|\bOpen\s<(?P<open>http[^>]+)>|\b[Pp]ress\s\*\*(?P<press>.+?)\*\*|\b[Ss]elect\s\*\*(?P<select>.+?)\*\*"
    r"|\bEnter\s(?P<enter>`[^`]+`\sas\sthe\s\*\*.+?)\*\*|\bOpen\sthe\s(?P<link>link)"
    r"|(?P<interrupt>Press\sCtrl-C)|\*\*(?P<named>.+?)\*\*|^```(?P<unknown>\w*)",
    re.MULTILINE | re.DOTALL,
)
_EXITED = "the command exited with status "
_WAIT_MS = START_SECONDS * 1000


class Reader:
    """Somebody with a clone and a browser.

    Args:
        replacements: What replaces a text of the tutorial, so that it uses free ports.
    """

    def __init__(self, clone: Path, browser: Browser, replacements: Mapping[str, str]) -> None:
        self.clone = clone
        self.viewer = Viewer(browser, "")
        self.terminals: list[ProcessGroup] = []
        self.devices = ExitStack()
        self.page: Page
        self._replacements = replacements

    def follow(self, name: str) -> list[str]:
        """Do every step of a tutorial, and return the kinds of the steps that were done."""
        text = (REPOSITORY / "docs/tutorials" / name).read_text()
        text = re.sub("|".join(map(re.escape, self._replacements)), lambda old: self._replacements[old[0]], text)
        done = []
        for step in _STEP.finditer(text):
            print(f"step: {step[0]}")
            assert step.lastgroup != "unknown", "a code block must be marked as sh or text"
            getattr(self, f"_{step.lastgroup}")(step[step.lastgroup])
            done.append(step.lastgroup)
        return done

    def _run(self, commands: str) -> None:
        # The trap keeps the shell alive after Ctrl-C, so that it reports the status.
        log = self.clone.parent / f"terminal-{len(self.terminals) + 1}.log"
        device = self.devices.enter_context(recorded_terminal(log))
        script = f"exec >{device} 2>&1\ntrap : INT\n(set -e\n{commands})\necho {_EXITED}$?"
        environment = {name: value for name, value in os.environ.items() if not name.startswith(("IC_", "REFLEX_"))}
        terminal = ProcessGroup(["bash", "-c", script], log=log, cwd=self.clone, env=environment | {"NO_COLOR": "1"})
        self.terminals.append(terminal)
        wait_until(lambda: re.search(f"{_EXITED}|Ctrl-C stops it", log.read_text()), START_SECONDS, commands)
        assert not re.search(f"{_EXITED}[^0]", log.read_text()), terminal.log_tail()

    def _printed(self, output: str) -> None:
        pattern = _pattern(output)
        wait_until(lambda: any(pattern.search(each.log.read_text()) for each in self.terminals), START_SECONDS, output)

    def _shown(self, text: str) -> None:
        expect(self._in_front()).to_contain_text(_pattern(text), use_inner_text=True, timeout=_WAIT_MS)

    _named = _shown

    def _open(self, url: str) -> None:
        self.page = self.viewer.open(url)
        if "/ops" in url:
            self.page.wait_for_selector("#connection[data-state=live]")
            self.page.wait_for_selector("[data-ready]")

    def _press(self, button: str) -> None:
        front = self._in_front()
        in_dialog = self.page.locator("dialog[open]").count()
        front.get_by_role("button", name=button, exact=True).first.click(timeout=_WAIT_MS)
        if in_dialog:
            expect(self.page.locator("dialog[open]")).to_have_count(0)

    def _select(self, link: str) -> None:
        self._in_front().get_by_role("link", name=link, exact=True).first.click(timeout=_WAIT_MS)

    def _enter(self, instruction: str) -> None:
        value, label = instruction.split("`")[1], instruction.partition("**")[2]
        self._in_front().get_by_label(label, exact=True).fill(value)

    def _link(self, _: str) -> None:
        def find_links() -> list[str]:
            return re.findall(r"(http\S+#sign-in=\S+)\n", "".join(shown.log.read_text() for shown in self.terminals))

        self._open(wait_until(find_links, START_SECONDS, "a sign-in link")[-1])
        self.page.wait_for_url("**/ops")

    def _interrupt(self, _: str) -> None:
        assert self.viewer.errors == []
        self.viewer.close()
        for terminal in self.terminals:
            if _EXITED not in terminal.log.read_text():
                os.killpg(terminal.pid, signal.SIGINT)
        wait_until(lambda: not any(each.members() for each in self.terminals), 120, "every process to stop")
        for terminal in self.terminals:
            assert "Traceback" not in terminal.log.read_text()

    def _in_front(self) -> Locator:
        """The open dialog, or the page if none is open."""
        return self.page.locator("dialog[open], body:not(:has(dialog[open]))")


@contextmanager
def reader(folder: Path, browser: Browser, replacements: Mapping[str, str]) -> Iterator[Reader]:
    """A reader in a clone without data. It shares the packages and the built pages of this test run."""
    clone = folder / "clone"
    copy_shop(clone / "examples/shop")
    (clone / ".venv").symlink_to(Path(sys.executable).parent.parent)
    (clone / "scripts").mkdir()
    (clone / "scripts/up").symlink_to(REPOSITORY / "scripts/up")
    (clone / "scripts/setup").write_text("#!/bin/sh\n# scripts/test has already installed the packages.\n")
    (clone / "scripts/setup").chmod(0o755)
    somebody = Reader(clone, browser, replacements)
    try:
        yield somebody
    finally:
        somebody.viewer.close()
        for terminal in somebody.terminals:
            terminal.stop()
            print(terminal.log_tail())
        somebody.devices.close()


def _pattern(expected: str) -> re.Pattern[str]:
    """A pattern that Python and the browser both understand."""
    parts = (re.sub(r"[^\w\s]", r"\\\g<0>", part.strip()) for part in expected.split("..."))
    return re.compile(r"[\s\S]*?".join(re.sub(r"\s+", r"\\s+", part) for part in parts))
