"""Makes `python -m incident_commander` run the `incident-commander` command."""

from .server.cli import main

if __name__ == "__main__":
    main()
