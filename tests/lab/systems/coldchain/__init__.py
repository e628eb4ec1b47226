"""A food distributor's temperature monitoring: sensors report over MQTT, and people read the values from Graphite.

    warehouse sensors -> mosquitto-depot -(bridge)-> mosquitto <- trucks
                                                         |
                                                         v
                                     collectd -> carbon-c-relay -> carbon-cache -> Whisper files

    users -> nginx -> graphite-web -> Whisper files, carbon-cache (values not yet written),
                                      memcached (query results), postgres (dashboards and events)

The machines are depot1 (the warehouse's broker), ingest1 (mosquitto, collectd, carbon-c-relay), store1 (carbon-cache,
graphite-web, and the Whisper disk), db1 (postgres, memcached) and edge1 (nginx). Only nginx, the central broker,
collectd and PostgreSQL have metrics of their own. Probes ask Graphite for a recent value from each group of sensors.
"""
