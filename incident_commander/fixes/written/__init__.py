"""Checks the fixes that a model writes, and prepares their review. No model takes part in any of this.

`blanks` lists where a text may run, and `evidence` decides whether a measurement justifies that. `text_checks` refuses
a text that a person could not judge, `borrowed` and `warnings` point out what is suspicious, and `review` joins them.
"""
