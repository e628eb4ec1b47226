"""Defines the time limits that several checks of an AWS account share."""

LEAD_SECONDS = 1200.0
"""How long before the problem a sign of it may appear. What was there earlier is the baseline."""
LAG_SECONDS = 90.0
"""How long after the start of a problem its cause may be dated, because metrics have one value for each minute."""
BASELINE_SECONDS = 1800.0
"""The length of the baseline, which ends `LEAD_SECONDS` before the problem."""
CURRENT_SECONDS = 300.0
"""The age up to which any value of a metric describes the present. The latest values of a late metric do too."""
RECENT_SECONDS = 600.0
"""How long before a problem a change is blamed if only its timing connects the two."""
MAX_REPORT_AGE_SECONDS = 300.0
"""How long before a problem AWS may have last reported a failure that the present state does not confirm."""
