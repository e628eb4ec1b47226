"""Database maintenance: handles outages, the leader's lock, archives and dumps."""
