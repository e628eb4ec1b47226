"""Authenticates requests that carry the shared operator token and an operator's name."""

import hmac
from dataclasses import dataclass, field
from datetime import UTC, datetime

from cachetools import LRUCache

from ..base import Digest
from ..privacy.log_access import LogAccess
from .attempts import MAX_TRACKED_CLIENTS, Attempts, TooManyAttempts
from .rights import RIGHTS, Rights
from .token import MAX_TOKEN_LENGTH, KeptToken, TokenSource, hash_token

MAX_NAME_LENGTH = 64
_ALL = Rights.everywhere(*RIGHTS)
MAKE_ONE = 'run "incident-commander operator-token --new" on the server, or set IC_OPERATOR_TOKEN and restart'
_NO_TOKEN = hash_token("")
"""The proof of a session that began while there was no operator token. No token is empty, so none has this hash."""
_FIND_IT = (
    "copy it from the terminal in which the server was first started, or create a new one with "
    '"incident-commander operator-token --new"'
)


class Unauthenticated(Exception):
    """Raised when a credential is missing or wrong. `field` identifies the credential, and `remedy` says what to do."""

    def __init__(self, field: str, problem: str, remedy: str) -> None:
        self.field = field
        self.remedy = remedy
        super().__init__(problem)


@dataclass(frozen=True, slots=True)
class Operator:
    """The person who sent a request. The shared operator token grants all rights but does not verify the person's name.

    Attributes:
        name: The name to record in the ledger. It has at most 64 printable characters. Empty for an anonymous visitor.
        proof: The hash of the token or of the session's secret.
        has_account: Whether the person signed in with a personal account rather than with a token.
        log_access: Whose log lines and diffs the person may see. What visitors may read never widens a role's.
        signed_in_at: When the person last proved who they are. It is None for a personal token and behind a proxy.
        is_unconfirmed: Whether the person got the admin role from somebody without a fresh sign-in.
        uses_token: Whether the request carries a token, as a program's does, instead of a browser's session.
    """

    name: str
    proof: Digest
    rights: Rights = _ALL
    has_account: bool = False
    log_access: LogAccess = None
    signed_in_at: datetime | None = field(default=None, compare=False)
    is_unconfirmed: bool = field(default=False, compare=False)
    uses_token: bool = field(default=False, compare=False)

    @property
    def is_signed_in(self) -> bool:
        return bool(self.name)

    @property
    def may_review_written_fixes(self) -> bool:
        """Whether this is a signed-in person who may read all of what a model wrote, which can quote any service."""
        may_read_all = self.log_access is None and self.rights.within("read") is None
        return self.is_signed_in and may_read_all and not self.uses_token


class Authenticator:
    """Authenticates operators with the shared operator token."""

    def __init__(self, token: TokenSource, attempts: Attempts) -> None:
        self._token = token
        self._attempts = attempts
        self._sender_attempts = Attempts()
        self._wrong_sender_tokens: LRUCache[Digest, None] = LRUCache(MAX_TRACKED_CLIENTS)

    def authenticate(self, token: str, name: str, client: str) -> Operator:
        """Check the token and the name, and return the authenticated operator.

        Args:
            client: The client's IP address, which is used to rate-limit failed attempts.

        Raises:
            Unauthenticated: The token is missing or wrong, or the name is invalid.
            TooManyAttempts: There have been too many failed attempts from this client or from all clients together.
            TokenUnusable: The stored hash of the token cannot be read.
        """
        if not token:
            raise Unauthenticated("token", "this needs the operator token", _FIND_IT)
        held, shown = self._held(), hash_token(token[: MAX_TOKEN_LENGTH + 1])
        # A created token cannot be guessed, so no visitor at the operator's address can lock it out.
        if not (isinstance(self._token, KeptToken) and hmac.compare_digest(shown, held)):
            self._attempts.admit(client)
        if not hmac.compare_digest(shown, held):
            self._attempts.failed(client)
            remedy = _FIND_IT if isinstance(self._token, KeptToken) else "use the token in IC_OPERATOR_TOKEN"
            raise Unauthenticated("token", "this is not the operator token", remedy)
        self._attempts.succeeded(client)
        return Operator(validate_operator_name(name), shown, signed_in_at=datetime.now(UTC))

    def admit(self, name: str) -> Operator:
        """Return the operator for somebody who has proved access to the server, and therefore needs no token.

        Their session ends with the next new token, as those of the token's holders do. Raises TokenUnusable.
        """
        return Operator(name, self._token.digest() or _NO_TOKEN, signed_in_at=datetime.now(UTC))

    def made_at(self) -> datetime | None:
        """Return when the server created the token, or None if it did not. Raises TokenUnusable."""
        return self._token.made_at() if isinstance(self._token, KeptToken) else None

    def is_sent_by_operator(self, token: str, client: str) -> bool:
        """Return whether a sender of alerts has presented the operator token.

        Senders repeat an outdated secret for days, and must lock out neither people nor each other. They therefore have
        a limit of their own, in which each wrong token counts once.

        Raises:
            TokenUnusable: The stored hash of the token cannot be read.
        """
        held, shown = self._token.digest(), hash_token(token[: MAX_TOKEN_LENGTH + 1])
        is_right = held is not None and hmac.compare_digest(shown, held)
        if isinstance(self._token, KeptToken):  # A created token cannot be guessed.
            return is_right
        if shown in self._wrong_sender_tokens:
            return False
        try:
            self._sender_attempts.admit(client)
        except TooManyAttempts:
            return False
        if not is_right:
            self._sender_attempts.failed(client)
            self._wrong_sender_tokens[shown] = None
        return is_right

    def holds(self, operator: Operator) -> bool:
        """Return whether the token that the operator signed in with is still valid.

        Raises:
            TokenUnusable: the stored hash of the token cannot be read.
        """
        return hmac.compare_digest(operator.proof, self._token.digest() or _NO_TOKEN)

    def _held(self) -> Digest:
        held = self._token.digest()
        if held is None:
            raise Unauthenticated("token", "this installation has no operator token yet", MAKE_ONE)
        return held


def validate_operator_name(written: str) -> str:
    """Return the name under which an operator acts, without surrounding spaces. Raises Unauthenticated."""
    name = written.strip()
    if not 1 <= len(name) <= MAX_NAME_LENGTH or not name.isprintable():
        raise Unauthenticated(
            "operator",
            "a name is needed, because the ledger records who did what",
            f"give 1 to {MAX_NAME_LENGTH} printable characters",
        )
    return name
