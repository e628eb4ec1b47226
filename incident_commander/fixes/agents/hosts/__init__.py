"""Finds the fixes that hosts allow, builds their plans, and holds the questions that the agents ask about them.

`fixes` reads the hosts' reports, `plans` adds the checks and the warnings, and `opinions` scores the fixes.
"""
