"""The typeface and the icons. Both are bundled with the pages, so the browser needs no third-party site."""

import reflex as rx


class Typeface(rx.Fragment):
    """Loads the Inter font. The browser fetches only the character sets that the page uses."""

    lib_dependencies: list[str] = ["@fontsource-variable/inter@6.0.3"]

    def add_imports(self) -> rx.ImportDict:
        """Return the stylesheet that declares the font."""
        return {"": "@fontsource-variable/inter/index.css"}


def render_icon(name: str) -> rx.Component:
    """Render a Lucide icon in the size and colour of the surrounding text.

    Screen readers skip the icon, so the icon must have a text label next to it.
    """
    # Depending on its cache, mypy takes `rx.icon` for the module of that name.
    return rx.icon(name, class_name="icon", aria_hidden="true")  # type: ignore[operator, unused-ignore]
