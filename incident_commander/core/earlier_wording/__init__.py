"""Parses the sentences that versions up to 0.6 stored without a kind or a code.

The patterns describe released text, so they never change when a sentence is reworded.
"""
