"""The actions on hosts. Each file is named after its action, and is found without being listed."""
