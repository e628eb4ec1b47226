"""Runs Typst on a template of this folder. Data reaches the template as JSON, so no text is ever read as markup."""

import json
import re
from pathlib import Path

_TEMPLATES = Path(__file__).parent / "templates"
_BEYOND_BUILT_IN_FONTS = re.compile(
    "[^\x00-\u04ff\u1e00-\u1fff\u2010-\u2044\u20ac\u2122\u2190-\u2193\u2212\u2264\u2265]"
)


def as_pdf(template: str, data: object) -> bytes:
    """The PDF of a template. It has no creation date, so the same data gives the same bytes."""
    (document,) = _compiled(template, data, "pdf", None)
    return document


def as_pictures(template: str, data: object, pixels_per_inch: int) -> list[bytes]:
    """Each page of a template as PNG."""
    return _compiled(template, data, "png", pixels_per_inch)


def _compiled(template: str, data: object, kind: str, pixels_per_inch: int | None) -> list[bytes]:
    import typst  # 50 MB, which a server that writes no report need not load

    written = json.dumps(data, ensure_ascii=False).encode(errors="replace").decode()
    result = typst.compile(
        str(_TEMPLATES / f"{template}.typ"),
        root=str(_TEMPLATES),
        # The machine's fonts would make the bytes depend on the machine, so only text that needs them gets them.
        ignore_system_fonts=not _BEYOND_BUILT_IN_FONTS.search(written),
        format="png" if kind == "png" else "pdf",
        ppi=pixels_per_inch,
        sys_inputs={"data": written},
    )
    return [result] if isinstance(result, bytes) else result
