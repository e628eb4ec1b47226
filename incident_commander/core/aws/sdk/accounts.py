"""Provides clients for the AWS accounts in the resources file, and verifies their credentials before use."""

from collections.abc import Callable

from .account import AwsAccount
from .client import Aws


class WrongAccount(Exception):
    """The credentials do not belong to the account specified in the resources file."""


class AwsClients:
    """Creates one `Aws` client for each account, and checks each account's identity once.

    Args:
        connect: A function that creates the client for an account. The default uses the account's role, or the
            credentials of this process if the account has no role.
    """

    def __init__(self, connect: Callable[[AwsAccount], Aws] | None = None) -> None:
        self._connect = connect or (lambda account: Aws(account.region, account=account))
        self._known: dict[AwsAccount, Aws] = {}
        self._proven: set[AwsAccount] = set()

    def of(self, account: AwsAccount) -> Aws:
        """Return the client for an account, without verifying its credentials."""
        if account not in self._known:
            self._known[account] = self._connect(account)
        return self._known[account]

    async def prove(self, account: AwsAccount) -> None:
        """Check that the credentials belong to the account.

        Raises:
            WrongAccount: The credentials belong to a different account.
            AwsError: The request to AWS failed.
        """
        if account in self._proven:
            return
        identity = await self.of(account).identity()
        if identity.account != account.id:
            raise WrongAccount(
                f"the credentials are for account {identity.account} ({identity.arn}), but the resources file says "
                f"{account.id}; nothing was done. Use the right credentials, or correct the file"
            )
        self._proven.add(account)

    def close(self) -> None:
        for aws in self._known.values():
            aws.close()
        self._known.clear()
        self._proven.clear()
