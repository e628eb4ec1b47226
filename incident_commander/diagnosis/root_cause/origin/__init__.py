"""Finds the service in which added latency or errors originate.

`find_observed_origin` is the entry point. It puts the metrics on one time grid (`metric_tables`), and `localisation`
tests whether the alerting service is abnormal, measures what each service added (`excess_errors`), and follows that
excess down the call graph (`blame`).
"""
