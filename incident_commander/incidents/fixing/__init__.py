"""Takes a chosen fix through authorisation, approval, execution and verification."""
