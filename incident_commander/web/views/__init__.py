"""The data shown on pages, in the API and in the CLI, as plain values computed from the ledger."""
