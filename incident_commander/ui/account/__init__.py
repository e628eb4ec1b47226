"""The page of one's own account, and for admins of everybody's."""
