"""Reads AWS as a telemetry source: CloudWatch, X-Ray, CloudTrail, and the resources themselves.

This package imports the official AWS client, which is slow to load. Import the package only in code that reads from
AWS.
"""

from .metrics.readings import ReadingsError, load_readings
from .source import AwsAt, AwsSource, aws_sources

__all__ = ["AwsAt", "AwsSource", "ReadingsError", "aws_sources", "load_readings"]
