"""Builds the HTTP response that delivers a report as a file."""

import asyncio
import re
from concurrent.futures import ThreadPoolExecutor
from typing import Literal

from fastapi import Response

from incident_commander.web.views.reports.figure import PostmortemFigure
from incident_commander.web.views.reports.pdf import TooLong, convert_markdown_to_pdf

from ..problems import Refused

FileFormat = Literal["md", "pdf"]
FILES: dict[int | str, dict[str, object]] = {200: {"content": {"text/markdown": {}, "application/pdf": {}}}}
"""The OpenAPI response definition for routes that call `build_download_response`."""
_TYPESETTER = ThreadPoolExecutor(1, "typesetter")
"""The thread that renders PDFs.

It renders one PDF at a time, so that concurrent downloads cannot use up the memory or threads that the incident
response needs.
"""


def build_attachment_headers(name: str, extension: str) -> dict[str, str]:
    """Return the headers that make a browser save a response as a file."""
    return {"Content-Disposition": f'attachment; filename="{re.sub(r"[^A-Za-z0-9.-]+", "-", name)}.{extension}"'}


async def build_download_response(
    markdown: str, name: str, file_format: FileFormat, figure: PostmortemFigure | None = None
) -> Response:
    """Return the report as a file download. `name` has no extension. The figure is included only in a PDF."""
    headers = build_attachment_headers(name, file_format)
    if file_format == "md":
        return Response(markdown, media_type="text/markdown", headers=headers)
    try:
        pdf = await asyncio.get_running_loop().run_in_executor(_TYPESETTER, convert_markdown_to_pdf, markdown, figure)
    except TooLong as error:
        raise Refused(409, "format", file_format, str(error), "download it as Markdown") from error
    return Response(pdf, media_type="application/pdf", headers=headers)
