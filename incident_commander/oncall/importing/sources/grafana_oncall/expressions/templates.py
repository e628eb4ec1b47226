"""Works out for which payloads a template is true, by following each of its branches with the condition for it."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from itertools import product
from typing import NamedTuple

from incident_commander.oncall.payload_fields import MISSING, PayloadField

from .logic import ALWAYS, MAX_TERMS, NEVER, UNKNOWN, FieldCheck, Formula, join_all, join_any, require_check
from .operations import OPAQUE, JinjaOperations, Operand, Possibilities, Possibility
from .syntax import SyntaxNode, parse_template

_TRUE_OUTPUTS = ("1", "true", "ok")
"""What a template must print for its route to match, apart from letter case and surrounding white space."""
_GLOBALS = ("time", "range", "dict", "lipsum", "cycler", "joiner", "namespace", "self")
Variables = Mapping[str, Operand]


class _Branch(NamedTuple):
    when: Formula
    variables: Variables
    output: tuple[Operand, ...] = ()


class TemplateReader:
    """Reads one template.

    Attributes:
        names: The variables that the template has read.
        is_understood: Whether every part of the template was understood.
    """

    def __init__(self, operations: JinjaOperations, labels: Operand) -> None:
        self.names: set[str] = set()
        self.is_understood = True
        self._operations = operations
        self._variables = dict.fromkeys(_GLOBALS, OPAQUE) | {"payload": PayloadField(), "labels": labels}

    def read(self, template: str) -> Formula:
        """Return when a template is true. Raises ValueError if it is invalid or too complex."""
        branches = self._run(parse_template(template), [_Branch(ALWAYS, self._variables)])
        return join_any(*(join_all(branch.when, _test_output(branch.output)) for branch in branches))

    def _run(self, statements: Sequence[SyntaxNode], branches: list[_Branch]) -> list[_Branch]:
        for statement in statements:
            branches = [result for branch in branches for result in self._execute(statement, branch)]
            if len(branches) > MAX_TERMS:
                raise ValueError("the template has too many branches")
        return branches

    def _execute(self, statement: SyntaxNode, branch: _Branch) -> list[_Branch]:
        evaluate = self._test if statement.kind == "if" else self._evaluate
        results: list[_Branch] = []
        for when, value in evaluate(statement.parts[0], branch.variables):
            taken = branch._replace(when=join_all(branch.when, when))
            if not taken.when:
                continue
            if statement.kind == "if":
                results += self._run(statement.parts[1 if value else 2].parts, [taken])
            elif statement.kind == "set":
                results.append(taken._replace(variables={**branch.variables, statement.value: value}))
            else:
                results.append(taken._replace(output=(*branch.output, value)))
        return results

    def _test(self, node: SyntaxNode, variables: Variables) -> Possibilities:
        return _merge(_continue(self._evaluate(node, variables), self._operations.test_truth))

    def _evaluate(self, node: SyntaxNode, variables: Variables) -> Possibilities:
        match node.kind:
            case "constant" | "undefined":
                return [Possibility(ALWAYS, node.value if node.kind == "constant" else MISSING)]
            case "name":
                self.names.add(node.value)
                return [Possibility(ALWAYS, variables.get(node.value, MISSING))]
            case "not":
                return [Possibility(when, not value) for when, value in self._test(node.parts[0], variables)]
            case "and" | "or":
                return self._evaluate_logical(node, variables)
            case "choice":
                test, chosen, otherwise = node.parts
                results = {True: self._evaluate(chosen, variables), False: self._evaluate(otherwise, variables)}
                return _merge(_continue(self._test(test, variables), results.__getitem__))
        return self._evaluate_operation(node, variables)

    def _evaluate_logical(self, node: SyntaxNode, variables: Variables) -> Possibilities:
        """Return the left operand where it decides the result, and the right one elsewhere."""
        left, right = (self._evaluate(part, variables) for part in node.parts)
        results: Possibilities = []
        for when, value in left:
            outcomes = {node.kind == "or": [Possibility(ALWAYS, value)], node.kind != "or": right}
            if value is OPAQUE and node.kind == "and":
                outcomes[False] = [Possibility(ALWAYS, False)]  # No false value prints as a true one.
            truth = [Possibility(join_all(when, case.when), case.value) for case in self._operations.test_truth(value)]
            results += _continue(truth, outcomes.__getitem__)
        return _merge(results)

    def _evaluate_operation(self, node: SyntaxNode, variables: Variables) -> Possibilities:
        results: Possibilities = []
        for count, operands in enumerate(product(*(self._evaluate(part, variables) for part in node.parts))):
            if count > MAX_TERMS:
                raise ValueError("the template has too many branches")
            when = join_all(*(operand.when for operand in operands))
            try:
                cases = self._apply(node, [operand.value for operand in operands])
            except ValueError:
                self.is_understood = False
                cases = [Possibility(ALWAYS, OPAQUE)]
            results += (Possibility(join_all(when, case.when), case.value) for case in cases)
        return _merge(results)

    def _apply(self, node: SyntaxNode, values: list[Operand]) -> Possibilities:
        operations = self._operations
        appliers: dict[str, Callable[..., Possibilities]] = {
            "list": lambda *items: [Possibility(ALWAYS, list(items))],
            "item": operations.get_member,
            "compare": partial(operations.compare, node.value),
            "filter": partial(operations.apply_filter, node.value),
            "test": partial(operations.apply_test, node.value),
            "method": partial(operations.call_method, node.value),
        }
        if node.kind == "attribute" and not hasattr(dict, node.value):  # `payload.items` is a method, not a field
            appliers["attribute"] = lambda holder: operations.get_member(holder, node.value)
        if node.kind not in appliers or OPAQUE in values:
            raise ValueError(f"this {node.kind} is not supported")
        return appliers[node.kind](*values)


def _continue(cases: Possibilities, find_results: Callable[[Operand], Possibilities]) -> Possibilities:
    results: Possibilities = []
    for when, value in cases:
        results += (Possibility(join_all(when, result.when), result.value) for result in find_results(value))
    return results


def _merge(cases: Iterable[Possibility]) -> Possibilities:
    """Return one case for each value that is possible."""
    merged: dict[str, Possibility] = {}
    for when, value in cases:
        earlier = merged.get(repr(value), Possibility(NEVER, value))
        merged[repr(value)] = Possibility(join_any(earlier.when, when), value)
    return [case for case in merged.values() if case.when]


def _test_output(output: Sequence[Operand]) -> Formula:
    """Return when these printed values make a route match."""
    computed = [value for value in output if value is OPAQUE or isinstance(value, PayloadField)]
    text = "".join(str(value) for value in output if value is not MISSING and value not in computed).strip().lower()
    if not computed:
        return ALWAYS if text in _TRUE_OUTPUTS else NEVER
    if text or len(computed) > 1 or computed[0] is OPAQUE:
        return require_check(UNKNOWN)
    return require_check(FieldCheck(computed[0].then("trim").then("lower"), "|".join(_TRUE_OUTPUTS), is_pattern=True))
