"""Works out the components of a system and their connections, whichever source the telemetry comes from."""
