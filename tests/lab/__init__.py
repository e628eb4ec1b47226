"""The lab: real systems with known faults, their recordings, and the code that replays and scores them."""
