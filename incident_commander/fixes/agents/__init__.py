"""The five agents that examine an incident and vote on plans, and the verification agent that checks the fix.

Each voting agent is a module or package with two pure functions. `examine(case)` collects the agent's evidence before
any plan is known. `judge(plans, findings)` scores the candidate plans using only that evidence. Both run in worker
processes, so their arguments and results must be picklable.
"""
