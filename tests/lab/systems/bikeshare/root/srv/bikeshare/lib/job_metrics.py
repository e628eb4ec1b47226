"""The metrics of the back-office jobs."""

from prometheus_client import Counter, Gauge

CHARGES = Counter("billing_charges", "Attempts to charge a ride.", ["result"])
LAST_BATCH = Gauge("billing_last_batch_timestamp_seconds", "When the last batch of charges finished.")
OVERDUE = Gauge("rentals_overdue", "Bikes that have been out for more than a day.")
