"""Encrypts what the workflow engine stores: arguments, results, errors and messages."""

from collections.abc import Callable
from typing import Any

from cryptography.fernet import Fernet
from dbos import Serializer
from dbos._serialization import DefaultSerializer

_PLAIN = DefaultSerializer()
_ENCRYPTED_START = "gAAAAA"
"""How every Fernet token begins. DBOS also passes on its oldest rows, which do not name their serializer."""


class EncryptingSerializer(Serializer):
    """Encrypts the result of DBOS's own serializer. `get_cipher` is called late, once the database is open."""

    def __init__(self, get_cipher: Callable[[], Fernet]) -> None:
        self._get_cipher = get_cipher

    def name(self) -> str:
        return "encrypted_pickle"

    def serialize(self, data: Any) -> str:  # noqa: ANN401 - DBOS's
        return self._get_cipher().encrypt(_PLAIN.serialize(data).encode()).decode("ascii")

    def deserialize(self, serialized_data: str) -> Any:  # noqa: ANN401 - DBOS's
        if serialized_data.startswith(_ENCRYPTED_START):
            serialized_data = self._get_cipher().decrypt(serialized_data).decode()
        return _PLAIN.deserialize(serialized_data)
