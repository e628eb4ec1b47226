"""Adds the headers that tell browsers not to frame a response, guess its type, or run third-party scripts in it."""

from starlette.types import ASGIApp, Message, Receive, Scope, Send

from incident_commander.core.access.content_policy import build_content_policy

_ALL = {b"x-content-type-options": b"nosniff", b"x-frame-options": b"DENY", b"referrer-policy": b"same-origin"}
_DATA = _ALL | {b"content-security-policy": build_content_policy().encode(), b"cache-control": b"no-store"}
_REFERENCE = _ALL | {b"content-security-policy": build_content_policy("'unsafe-inline'").encode()}
"""The security headers for the API reference page.

They allow the inline script that Swagger UI needs. This is safe because the page shows no text from external sources.
"""


class SecurityHeaders:
    """Middleware that adds any missing security headers to a response.

    The web pages set their own content security policy.
    """

    def __init__(self, app: ASGIApp) -> None:
        self._app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Forward the request and add the security headers to its response."""
        headers = _REFERENCE if scope.get("path", "").startswith(("/docs", "/static-offline-docs/")) else _DATA

        async def with_headers(message: Message) -> None:
            if message["type"] == "http.response.start":
                own = list(message.get("headers", ()))
                named = {name for name, _ in own}
                message["headers"] = own + [header for header in headers.items() if header[0] not in named]
            await send(message)

        await self._app(scope, receive, with_headers if scope["type"] == "http" else send)
