"""Builds the Content-Security-Policy header.

The header stops pages from running third-party scripts and from loading content from other sites.
"""

import base64
import hashlib
import re


def build_content_policy(*scripts: str, backend: str = "") -> str:
    """Return the Content-Security-Policy header value.

    `scripts` lists additional sources from which scripts are allowed. `backend` is the origin of the backend, and is
    needed only if the pages are served from a different origin.
    """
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


def hash_inline_scripts(html: bytes) -> list[str]:
    """Return the Content-Security-Policy hashes of a built page's inline scripts. Other inline scripts cannot run."""
    scripts = dict.fromkeys(re.findall(rb"<script\b[^>]*>(.*?)</script>", html, re.DOTALL))
    return [f"'sha256-{base64.b64encode(hashlib.sha256(script).digest()).decode()}'" for script in scripts]
