"""The route from which a system downloads what it needs to be connected, such as the host probe's installer."""

import asyncio

from fastapi import APIRouter
from fastapi.responses import PlainTextResponse

from ..setup.systems import load_connectors
from .problems import Problem, Refused
from .services import ApiServices


def build_connect_router(services: ApiServices) -> APIRouter:
    """Create the route `GET /api/connect/{platform}/{name}`."""
    router = APIRouter(tags=["operations"])

    @router.get(
        "/api/connect/{platform}/{name}",
        response_class=PlainTextResponse,
        responses={404: {"model": Problem}},
        summary="Download a file that connects a system",
    )
    async def download_connection_file(platform: str, name: str) -> PlainTextResponse:
        """The Setup page shows the address. The file contains no secret, so it needs no sign-in."""
        text = None
        if connector := (await asyncio.to_thread(load_connectors)).get(platform):
            settings = services.operations.setup.connections.settings
            text = await asyncio.to_thread(connector.build_download, settings, name)
        if text is None:
            raise Refused(404, "name", name, "there is no such file", "copy the command from the Setup page again")
        return PlainTextResponse(text)

    return router
