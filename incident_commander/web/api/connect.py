"""The public routes that Setup needs: the files that connect a system, and the proof that an address leads here."""

import asyncio
from typing import Annotated

from fastapi import APIRouter, Query, Response
from fastapi.responses import PlainTextResponse

from ..setup.public_address import PROOF_PATH, build_installation_proof
from ..setup.systems import load_connectors
from .operators import PLAIN_TEXT
from .problems import Problem, Refused
from .services import ApiServices


def build_connect_router(services: ApiServices) -> APIRouter:
    """Create the routes `GET /api/connect/{platform}/{name}` and `GET /api/installation/proof`."""
    router = APIRouter(tags=["operations"])

    @router.get(
        "/api/connect/{platform}/{name}",
        response_class=Response,
        responses=PLAIN_TEXT | {404: {"model": Problem}},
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

    @router.get(PROOF_PATH, response_class=Response, responses=PLAIN_TEXT, summary="Prove which installation answers")
    async def prove_installation(challenge: Annotated[str, Query(max_length=64)] = "") -> PlainTextResponse:
        """The Setup page asks for this at `IC_PUBLIC_URL`, to check that the address leads to this installation."""
        return PlainTextResponse(build_installation_proof(services.database, challenge))

    return router
