"""Runs Typst on a template in this folder. Data reaches the template as JSON, so no text is ever read as markup.

Typst never frees the memory that it uses to cache a document, so it runs in a separate process. That process runs this
file as a script.
"""

import json
import pickle
import re
import subprocess
import sys
from pathlib import Path

_TEMPLATES = Path(__file__).parent / "templates"
_BEYOND_BUILT_IN_FONTS = re.compile(
    "[^\x00-\u04ff\u1e00-\u1fff\u2010-\u2044\u20ac\u2122\u2190-\u2193\u2212\u2264\u2265]"
)
_PATIENCE_SECONDS = 300


def typeset_pdf(template: str, data: object) -> bytes:
    """Return the PDF of a template. The PDF has no creation date, so the same data produces the same bytes."""
    (document,) = typeset_files(template, data, 0)
    return document


def typeset_files(template: str, data: object, pixels_per_inch: int) -> list[bytes]:
    """Return each page of a template as PNG, or one PDF if `pixels_per_inch` is 0."""
    ended = subprocess.run(
        [sys.executable, "-P", __file__, template, str(pixels_per_inch)],
        input=json.dumps(data, ensure_ascii=False).encode(errors="replace"),
        capture_output=True,
        timeout=_PATIENCE_SECONDS,
    )
    if ended.returncode:
        raise RuntimeError(f"Typst ended with {ended.returncode}: {ended.stderr.decode(errors='replace')[-1000:]}")
    files: list[bytes] = pickle.loads(ended.stdout)
    return files


def _compile(template: str, data: str, pixels_per_inch: int) -> list[bytes]:
    """Return one PNG for each page, or one PDF if `pixels_per_inch` is 0."""
    import typst

    result = typst.compile(
        str(_TEMPLATES / f"{template}.typ"),
        root=str(_TEMPLATES),
        # The machine's fonts would make the bytes depend on the machine, so only text that needs them gets them.
        ignore_system_fonts=not _BEYOND_BUILT_IN_FONTS.search(data),
        format="png" if pixels_per_inch else "pdf",
        ppi=pixels_per_inch or None,
        sys_inputs={"data": data},
    )
    return [result] if isinstance(result, bytes) else result


if __name__ == "__main__":
    pickle.dump(_compile(sys.argv[1], sys.stdin.buffer.read().decode(), int(sys.argv[2])), sys.stdout.buffer)
