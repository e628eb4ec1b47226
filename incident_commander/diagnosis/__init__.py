"""Algorithms that classify metrics, detect anomalies, forecast trends, group logs and find root causes.

The code is deterministic and uses only numpy for computation. It reads no files but its own data files, and keeps no
state but caches. Only the rules of plugins, which it calls, may do more. Its inputs and results are picklable, because
it runs in worker processes.

`Observations`, a released name, is the raw telemetry of an incident, so variables of that type are called `telemetry`.
An `Observation` is one fact that was found in it. To read the diagnosis, start at `root_cause/pipeline.py`.
"""
