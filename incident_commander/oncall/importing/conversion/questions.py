"""Asks for a matcher in place of each condition that could not be converted, and applies the answers."""

from collections.abc import Mapping, Sequence

from incident_commander.core.base import Value
from incident_commander.core.oncall.matchers import parse_matchers
from incident_commander.oncall.routes.routing_file import RoutingError

from ..model import ImportedCondition, ImportedRule, Organisation
from ..suggestions import suggest_matcher
from .conditions import make_rule_expressible
from .memory import compute_entry_digest

_ID_DIGITS = 8


class MatcherQuestion(Value):
    """A condition of the old tool for which the import needs a matcher.

    Attributes:
        id: Identifies the question in an answer. It stays the same until the condition changes.
        rule: The name of the rule in the old tool.
        suggestion: A matcher that may be right, or an empty string. It is never used unless it is given as an answer.
        answer: The matcher that is used, from this import or an earlier one. It is empty if there is none.
    """

    id: str
    rule: str
    condition: str
    suggestion: str = ""
    answer: str = ""

    def describe(self, tool: str) -> str:
        """Return the question as a sentence."""
        return f"Which matcher replaces “{self.condition}” in {tool}'s rule “{self.rule}”?"


def apply_matcher_answers(
    organisation: Organisation, remembered: Mapping[str, str], given: Mapping[str, str]
) -> tuple[Organisation, tuple[MatcherQuestion, ...]]:
    """Return the organisation with the answers in place of its unknown conditions, and all questions.

    Args:
        remembered, given: The matchers of the last import and of this one, by question. An empty one removes an answer.

    Raises:
        RoutingError: An answer is not a valid matcher, or belongs to no question.
    """
    answers = {**remembered, **given}
    questions: dict[str, MatcherQuestion] = {}
    rules = []
    for original in organisation.rules:
        rule = make_rule_expressible(original)
        asked = [_ask(rule, condition, answers, organisation) for condition in rule.unknown_conditions]
        questions |= {question.id: question for question in asked}
        rules.append(_apply(rule, asked) if any(question.answer for question in asked) else original)
    if unknown := sorted(given.keys() - questions.keys()):
        raise RoutingError(f"this import has no question {unknown[0][:40]!r}; use an ID from the preview")
    return organisation.updated({"rules": tuple(rules)}), tuple(questions.values())


def _ask(rule: ImportedRule, condition: str, answers: Mapping[str, str], organisation: Organisation) -> MatcherQuestion:
    question_id = compute_entry_digest([rule.id or rule.name, condition])[:_ID_DIGITS]
    return MatcherQuestion(
        id=question_id,
        rule=rule.name,
        condition=condition,
        suggestion=suggest_matcher(organisation, rule, condition),
        answer=answers.get(question_id, "").strip(),
    )


def _apply(rule: ImportedRule, questions: Sequence[MatcherQuestion]) -> ImportedRule:
    conditions = list(rule.conditions)
    for question in questions:
        if question.answer:
            conditions += _parse_answer(question)
    unknown = tuple(question.condition for question in questions if not question.answer)
    answered = make_rule_expressible(rule.updated({"conditions": tuple(conditions), "unknown_conditions": unknown}))
    if unusable := answered.unknown_conditions[len(unknown) :]:
        raise RoutingError(f"the route for “{rule.name}” cannot have the matcher {unusable[0]}; write a simpler one")
    return answered


def _parse_answer(question: MatcherQuestion) -> list[ImportedCondition]:
    try:
        matchers = parse_matchers([question.answer])
    except ValueError as error:
        raise RoutingError(f"the matcher for “{question.rule}” is not valid: {error}") from None
    if not matchers:
        raise RoutingError(f'the matcher for “{question.rule}” has no condition; write one such as team="payments"')
    return [ImportedCondition.model_validate(matcher._asdict()) for matcher in matchers]
