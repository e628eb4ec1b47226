"""Stores the fields of a JSON document that have secrets in encrypted form, beside a form without the secrets."""

import logging
from functools import lru_cache

from cryptography.fernet import Fernet, InvalidToken
from pydantic_core import from_json, to_json

from ..base import JsonObject
from .needed_secrets import Hide

FIELD = "$encrypted"
"""The field that holds the encrypted fields. It comes first, so that a document without it need not be parsed."""

_START = f'{{"{FIELD}":'
_log = logging.getLogger(__name__)


def encrypt_fields(fields: JsonObject, hidden: JsonObject, cipher: Fernet) -> JsonObject:
    """Return the `hidden` form of a document, together with the encrypted originals of the fields that differ."""
    originals = {name: value for name, value in fields.items() if hidden[name] != value}
    if not originals:
        return fields
    return {FIELD: cipher.encrypt(to_json(originals)).decode("ascii")} | {name: hidden[name] for name in fields}


def decrypt_fields(stored: JsonObject, cipher: Fernet) -> JsonObject:
    """Reverse `encrypt_fields`. If another key has encrypted the fields, return their hidden form."""
    if FIELD not in stored:
        return stored
    hidden = dict(stored)
    encrypted = str(hidden.pop(FIELD))
    try:
        originals: JsonObject = from_json(cipher.decrypt(encrypted))
    except InvalidToken, ValueError:
        _warn_of_other_key(cipher)
        return hidden
    return hidden | originals


def encrypt_document(document: str, hide: Hide, cipher: Fernet) -> str:
    """Apply `encrypt_fields` to a JSON text. One that is encrypted already, or is no object, is returned as it is."""
    fields = from_json(document)
    if not isinstance(fields, dict) or document.startswith(_START):
        return document
    stored = encrypt_fields(fields, hide(fields), cipher)
    return document if stored is fields else to_json(stored).decode()


def decrypt_document(document: str, cipher: Fernet) -> str:
    """Apply `decrypt_fields` to a JSON text."""
    return to_json(decrypt_fields(from_json(document), cipher)).decode() if document.startswith(_START) else document


@lru_cache(maxsize=1)  # Some values are read every few seconds, and one warning is enough.
def _warn_of_other_key(_cipher: Fernet) -> None:
    _log.warning(
        "Some stored values cannot be decrypted with this installation's key. Those silences match nothing, those "
        "links to calls are missing, and those fixes cannot be undone."
    )
