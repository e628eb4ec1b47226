"""Builds the pages for use with a separate backend, uploads them to S3 and invalidates CloudFront's caches."""

import asyncio
import mimetypes
from collections.abc import Mapping
from pathlib import Path
from uuid import uuid4

from incident_commander.core.access.content_policy import build_content_policy, hash_inline_scripts
from incident_commander.core.aws.sdk import Aws, Pascal
from incident_commander.web.ui.hosting.build import BASE_PLACEHOLDER, ensure_pages_built

from .cloudformation import POLL_SECONDS


def export_frontend(cache: Path, api_url: str) -> dict[str, bytes]:
    """Build the pages and return their files by S3 key. Raises BuildFailed if the build fails."""
    folder = ensure_pages_built(cache, api_url) / f"build/client{BASE_PLACEHOLDER}"
    files = {}
    for path in filter(Path.is_file, folder.rglob("*")):
        content = path.read_bytes().replace(BASE_PLACEHOLDER.encode(), b"")
        key = path.relative_to(folder).as_posix()
        files[key] = _with_policy(content, api_url) if path.suffix == ".html" else content
    return files


async def upload_frontend(aws: Aws, bucket: str, files: Mapping[str, bytes]) -> None:
    """Upload the assets first and the HTML pages last. Old files are kept for browser tabs that are still open."""
    for key in sorted(files, key=lambda key: key.endswith(".html")):
        kind = mimetypes.guess_type(key)[0] or "application/octet-stream"
        headers = {
            "ContentType": f"{kind}; charset=utf-8" if kind.startswith("text/") else kind,
            # The names in assets/ contain a hash of the content. The rest is cached by CloudFront only.
            "CacheControl": "max-age=31536000, immutable" if key.startswith("assets/") else "max-age=0, s-maxage=86400",
        }
        await aws.write("s3", "PutObject", {"Bucket": bucket, "Key": key, "Body": files[key], **headers})


async def invalidate_cloudfront(aws: Aws, distribution: str) -> None:
    """Invalidate CloudFront's caches, and wait until the invalidation is complete."""
    named = {"DistributionId": distribution}
    # With its reference the call may be repeated, as `read` does.
    batch = {"Paths": {"Quantity": 1, "Items": ["/*"]}, "CallerReference": str(uuid4())}
    answer = await aws.read(
        _InvalidationResponse, "cloudfront", "CreateInvalidation", named | {"InvalidationBatch": batch}
    )
    while answer.invalidation.status == "InProgress":
        await asyncio.sleep(POLL_SECONDS)
        answer = await aws.read(
            _InvalidationResponse, "cloudfront", "GetInvalidation", named | {"Id": answer.invalidation.id}
        )


def _with_policy(html: bytes, api_url: str) -> bytes:
    """Add the Content Security Policy to a page as a meta element.

    CloudFront adds the directives that browsers accept only in a header.
    """
    policy = build_content_policy("'unsafe-eval'", *hash_inline_scripts(html), backend=api_url)
    policy = policy.replace("; frame-ancestors 'none'", "")
    return html.replace(b"<head>", f'<head><meta http-equiv="Content-Security-Policy" content="{policy}"/>'.encode(), 1)


class _Invalidation(Pascal):
    id: str
    status: str


class _InvalidationResponse(Pascal):
    invalidation: _Invalidation
