"""The prediction agent, which uses trends and capacities to forecast the next failure and the effect of each plan.

`findings` collects the results of `loads` and `forecasts`. `scoring` votes, using the estimates of `benefit`.
"""

from .findings import PredictionFindings, examine
from .loads import HORIZON
from .scoring import judge

__all__ = ["HORIZON", "NAME", "PredictionFindings", "examine", "judge"]

NAME = "prediction"
