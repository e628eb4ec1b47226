"""Decides whether an action may run: the policy, the trust levels, the kill switch and the gate."""
