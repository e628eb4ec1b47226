"""Checks the credentials of Twilio and of a mail server, without sending a message."""

import asyncio
from http import HTTPStatus

import requests

from ..channels import Channel
from ..channels.channel import TIMEOUT_SECONDS
from ..channels.twilio import API_HOST, TwilioAccount

_REJECTED = (HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN, HTTPStatus.NOT_FOUND)


async def credentials_problem(channel: Channel) -> str:
    """Return why a provider's channel cannot be used, or an empty string if the provider accepts its login."""
    if channel.twilio and channel.twilio.account:
        return await asyncio.to_thread(_read_account, channel.twilio.account)
    return (await channel.probe()).failure


def _read_account(account: TwilioAccount) -> str:
    """Fetch the account. This uses `requests`, as Apprise does, so that the same proxy and certificates apply."""
    url = f"https://{API_HOST}/2010-04-01/Accounts/{account.sid}.json"
    try:
        response = requests.get(url, auth=(account.sid, account.token), timeout=TIMEOUT_SECONDS, allow_redirects=False)
    except requests.RequestException as error:
        return f"Twilio could not be reached ({type(error).__name__}); check that this server can connect to {API_HOST}"
    if response.status_code in _REJECTED:
        return "Twilio rejected the account SID or the auth token; copy both from the Twilio Console"
    if response.status_code != HTTPStatus.OK:
        return f"Twilio answered {response.status_code}; try again later"
    return ""
