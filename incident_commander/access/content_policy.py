"""The Content-Security-Policy: a page runs only its own scripts, and loads from no other site."""

import base64
import hashlib
import re


def content_policy(*scripts: str, backend: str = "") -> str:
    """The policy, with further sources of scripts, and the origin of the backend if the pages have another."""
    return "; ".join(
        (
            "default-src 'self'",
            " ".join(("script-src 'self'", *scripts)),
            f"connect-src 'self' {backend} {backend.replace('http', 'ws', 1)}".strip(),
            "style-src 'self' 'unsafe-inline'",
            "img-src 'self' data:",
            "object-src 'none'",
            "base-uri 'none'",
            "form-action 'self'",
            "frame-ancestors 'none'",
        )
    )


def script_hashes(html: bytes) -> list[str]:
    """The sources that allow the inline scripts of a built page, and no others."""
    scripts = dict.fromkeys(re.findall(rb"<script\b[^>]*>(.*?)</script>", html, re.DOTALL))
    return [f"'sha256-{base64.b64encode(hashlib.sha256(script).digest()).decode()}'" for script in scripts]
