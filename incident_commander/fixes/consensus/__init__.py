"""Implements the vote in which five agents agree on a plan.

Their signed ballots form the certificate that authorises the plan.

As long as at most f voters are faulty, a round never produces certificates for two conflicting plans, and every
certificate includes the vote of an honest voter. A certificate does not prove that the plan is right, because all
voters can make the same mistake. Voters that run in one process are not independent, because whoever controls that
process has all their keys.
"""
