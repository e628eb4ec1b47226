"""The actions that can be run, the policy that allows them, and the gate that runs them.

The catalogue lists the actions and their bounds, and the policy says which of them may run where. The gate runs an
action only if the policy permits it and a certificate proves that the agents voted for it. The certificate's round of
voting must not have been used for another plan.
"""
