"""Takes a fix that a language model proposes from the agents' examination to a person's answer.

A proposal waits in the ledger, not in a workflow, so the agents keep investigating and can still ask or act meanwhile.
An approval is stored together with the approver's signed order, which runs like any other order.
"""
