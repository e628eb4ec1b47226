"""Authentication and authorisation: accounts, sessions, tokens, roles, and rate limits on sign-in attempts."""

from .attempts import Attempts, TooManyAttempts
from .authenticator import Authenticator, Operator, Unauthenticated
from .bind import ExposedBind, require_safe_bind
from .reason import BadReason, validate_reason
from .token import KeptToken, SetToken, TokenSource, TokenUnusable, WeakToken, find_token_source

__all__ = [
    "Attempts",
    "Authenticator",
    "BadReason",
    "ExposedBind",
    "KeptToken",
    "Operator",
    "SetToken",
    "TokenSource",
    "TokenUnusable",
    "TooManyAttempts",
    "Unauthenticated",
    "WeakToken",
    "find_token_source",
    "require_safe_bind",
    "validate_reason",
]
