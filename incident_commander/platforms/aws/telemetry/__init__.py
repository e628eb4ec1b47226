"""Reads AWS as a telemetry source: CloudWatch, X-Ray, CloudTrail, and the resources themselves.

This package imports the official AWS client, which is slow to load. Import the package only in code that reads from
AWS.
"""

from .metrics.readings import CloudWatchReadingsError, load_readings
from .source import AwsAt, AwsSource, create_aws_sources

__all__ = ["AwsAt", "AwsSource", "CloudWatchReadingsError", "create_aws_sources", "load_readings"]
