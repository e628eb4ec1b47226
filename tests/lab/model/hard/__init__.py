"""The `hard` set: incidents with two faults, an earlier incident, a false alarm, an unusual fault or planted log lines.

Do not read this package if you work on the model's investigation.
"""
