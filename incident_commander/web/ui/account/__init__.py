"""The account page, where users manage their own account and admins manage all accounts."""
