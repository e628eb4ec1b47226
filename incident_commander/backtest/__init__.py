"""Backtests: the response to the alerts of the past, run again without acting, and compared with what people did."""
