"""Who may use the API: the check of every request, security headers, sessions and accounts."""
