"""Collects the errors that nothing has handled, in every browser context and in the log of every server."""

import re
from pathlib import Path

from playwright.sync_api import Browser

MARK = "Uncaught in the page:"
REPORT_HIDDEN_ERRORS = f"""(() => {{
    const [log, send] = [console.error, WebSocket.prototype.send];
    console.error = (...parts) => {{
        for (const part of parts) if (part instanceof Error) console.debug("{MARK}", part.stack);
        log(...parts);
    }};
    WebSocket.prototype.send = function (data) {{
        if (String(data).includes(".handle_frontend_exception")) console.debug("{MARK}", data);
        send.call(this, data);
    }};
}})()"""
"""An error boundary only logs its error, and Reflex only sends the error of an event's script to the server."""
SERVER_ERROR = re.compile(r"(\[Reflex Backend Exception\]|\| unexpected error:).{0,6000}", re.DOTALL)
"""What the server logs for an exception in an event handler, and for one in a route."""


class UncaughtErrors:
    """Watches browsers, and the files `*.log` in the tests' temporary folders."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._read_bytes: dict[Path, int] = {}
        self._in_pages: list[str] = []

    def watch(self, browser: Browser) -> None:
        """Watch all contexts that the browser creates from now on."""
        new_context, new_page = browser.new_context, browser.new_page
        browser.new_context = lambda **options: self._watch_context(new_context(**options))
        browser.new_page = lambda **options: self._watch_context(new_page(**options).context).pages[0]

    def take(self) -> list[str]:
        """Return the errors since the last call."""
        return self.take_from_pages() + self.take_from_servers()

    def take_from_pages(self) -> list[str]:
        errors, self._in_pages = self._in_pages, []
        return errors

    def take_from_servers(self) -> list[str]:
        errors = []
        for log in {path.resolve() for path in self._folder.glob("*/*.log") if path.is_file()}:
            with log.open("rb") as file:
                file.seek(self._read_bytes.get(log, 0))
                errors += (
                    f"{log}: {found[0]}" for found in SERVER_ERROR.finditer(file.read().decode(errors="replace"))
                )
                self._read_bytes[log] = file.tell()
        return errors

    def _watch_context(self, context):
        context.add_init_script(REPORT_HIDDEN_ERRORS)
        context.on("weberror", lambda event: self._in_pages.append(f"{MARK} {event.error.stack or event.error}"))
        context.on("console", self._note_message)
        return context

    def _note_message(self, message) -> None:
        if message.text.startswith(MARK):
            self._in_pages.append(message.text)
