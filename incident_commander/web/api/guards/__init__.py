"""Controls access to the API with request checks, security headers, sessions and accounts."""
