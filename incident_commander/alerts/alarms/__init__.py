"""Follows what is special about CloudWatch alarms: their contributors, and the times when they are held back."""
