"""Decides on fixes: the actions, the agents that plan and vote, the policy, the gate, and verification.

The catalogue lists the actions and their bounds, and the policy says which of them may run where. The gate runs an
action only if the policy permits it and a certificate proves that the agents voted for it. The certificate's round of
voting must not have been used for another plan.
"""
