"""Parses the part of Jinja's grammar that routes use: text, expressions, `if` and `set`.

https://jinja.palletsprojects.com/en/stable/templates/
"""

import re
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

_STRING = r"""'(?:[^'\\]|\\.)*+'|"(?:[^"\\]|\\.)*+\""""
_TAG_START = re.compile(r"\{([{%#])([-+]?)")
_TOKEN = re.compile(
    rf"\s*+({_STRING}|(?<!\.)[0-9]+\.[0-9]+|\w+|\{{\s*\}}|-?\}}\}}|[-+]?%\}}|[=!<>]=|[-+*/%~<>=.,|:()\[\]])", re.DOTALL
)
_ESCAPE = re.compile(r"""\\(?:[\\'"abfnrtv\n]|[0-7]{1,3}|[xuUN][0-9a-fA-F]*)""")
_CONSTANTS = {"true": True, "True": True, "false": False, "False": False, "none": None, "None": None}
_COMPARISONS = ("==", "!=", "<", "<=", ">", ">=", "in")
_ARITHMETIC = ("+", "-", "*", "/", "%", "~")
_ENDS_OF_TEST = ("else", "or", "and")


class SyntaxNode(NamedTuple):
    """A part of a template. `value` is a constant, or the name of a variable, attribute, filter, test or operator."""

    kind: str
    value: Any = None
    parts: tuple["SyntaxNode", ...] = ()


def parse_template(template: str) -> tuple[SyntaxNode, ...]:
    """Return a template's statements. Raises ValueError if it is invalid, or uses any other part of the grammar."""
    parser = _Parser(list(_split_tokens(template)))
    statements = parser.read_statements()
    parser.expect("")
    return statements


def _split_tokens(template: str) -> Iterator[str]:
    """Yield the tokens. The text between tags is yielded as the token `text`, followed by the text itself."""
    position = 0
    while start := _TAG_START.search(template, position):
        text = template[position : start.start()]
        yield from ("text", text.rstrip() if start[2] == "-" else text)
        if start[1] == "#":
            position = template.index("#}", start.end()) + 2
        else:
            tokens, position = _split_tag(template, start.end())
            yield from ("{" + start[1], *tokens)
        if template[position - 3] == "-":
            position = len(template) - len(template[position:].lstrip())
    yield from ("text", template[position:])


def _split_tag(template: str, position: int) -> tuple[list[str], int]:
    tokens: list[str] = []
    while token := _TOKEN.match(template, position):
        position = token.end()
        if token[1].endswith(("}}", "%}")):
            return [*tokens, token[1][-2:]], position
        tokens.append(token[1])
    raise ValueError("a tag is not closed")


class _Parser:
    """Has a method for each level of precedence, from the lowest to the highest."""

    def __init__(self, tokens: list[str]) -> None:
        self._tokens = tokens[::-1]

    def expect(self, token: str) -> None:
        if self._next() != token:
            raise ValueError(f"{token!r} is missing")

    def read_statements(self) -> tuple[SyntaxNode, ...]:
        statements: list[SyntaxNode] = []
        while True:
            if self._accept("text"):
                statements.append(SyntaxNode("output", parts=(SyntaxNode("constant", self._next()),)))
            elif self._accept("{{"):
                statements.append(SyntaxNode("output", parts=(self._expression(),)))
                self.expect("}}")
            elif self._accept("{%", "if"):
                statements.append(self._if_block())
            elif self._accept("{%", "set"):
                name = self._name()
                self.expect("=")
                statements.append(SyntaxNode("set", name, (self._expression(),)))
                self.expect("%}")
            else:
                return tuple(statements)

    def _peek(self) -> str:
        return self._tokens[-1] if self._tokens else ""

    def _next(self) -> str:
        return self._tokens.pop() if self._tokens else ""

    def _accept(self, *tokens: str) -> bool:
        if tuple(reversed(self._tokens[-len(tokens) :])) != tokens:
            return False
        del self._tokens[-len(tokens) :]
        return True

    def _name(self) -> str:
        if not (name := self._next()).isidentifier():
            raise ValueError(f"{name!r} is not a name")
        return name

    def _block(self) -> SyntaxNode:
        self._accept(":")
        self.expect("%}")
        return SyntaxNode("block", parts=self.read_statements())

    def _if_block(self) -> SyntaxNode:
        test, body = self._or(), self._block()
        if self._accept("{%", "elif"):
            return SyntaxNode("if", parts=(test, body, SyntaxNode("block", parts=(self._if_block(),))))
        otherwise = self._block() if self._accept("{%", "else") else SyntaxNode("block")
        for token in ("{%", "endif", "%}"):
            self.expect(token)
        return SyntaxNode("if", parts=(test, body, otherwise))

    def _expression(self) -> SyntaxNode:
        node = self._or()
        while self._accept("if"):
            test = self._or()
            node = SyntaxNode(
                "choice", parts=(test, node, self._expression() if self._accept("else") else SyntaxNode("undefined"))
            )
        return node

    def _chain(self, operator: str, read_operand: Callable[[], SyntaxNode]) -> SyntaxNode:
        node = read_operand()
        return (
            SyntaxNode(operator, parts=(node, self._chain(operator, read_operand))) if self._accept(operator) else node
        )

    def _or(self) -> SyntaxNode:
        return self._chain("or", lambda: self._chain("and", self._not))

    def _not(self) -> SyntaxNode:
        return SyntaxNode("not", parts=(self._not(),)) if self._accept("not") else self._comparison()

    def _comparison(self) -> SyntaxNode:
        left = self._arithmetic()
        if self._accept("not", "in"):
            return SyntaxNode("not", parts=(SyntaxNode("compare", "in", (left, self._arithmetic())),))
        return SyntaxNode("compare", self._next(), (left, self._arithmetic())) if self._peek() in _COMPARISONS else left

    def _arithmetic(self) -> SyntaxNode:
        node = self._filtered()
        while self._peek() in _ARITHMETIC:
            node = SyntaxNode("arithmetic", self._next(), (node, self._filtered()))
        return node

    def _filtered(self) -> SyntaxNode:
        node = self._postfix()
        while True:
            if self._accept("|"):
                node = SyntaxNode("filter", self._name(), (node, *(self._items(")") if self._accept("(") else ())))
            elif self._accept("is", "not"):
                node = SyntaxNode("not", parts=(self._test(node),))
            elif self._accept("is"):
                node = self._test(node)
            else:
                return node

    def _test(self, subject: SyntaxNode) -> SyntaxNode:
        name = self._name()
        if self._accept("("):
            return SyntaxNode("test", name, (subject, *self._items(")")))
        has_argument = re.match(r"""[\w'"\[]""", self._peek()) and self._peek() not in _ENDS_OF_TEST
        return SyntaxNode("test", name, (subject, self._postfix()) if has_argument else (subject,))

    def _postfix(self) -> SyntaxNode:
        node = self._primary()
        while True:
            if self._accept("["):
                node = SyntaxNode("item", parts=(node, self._expression()))
                self.expect("]")
            elif not self._accept("."):
                return node
            elif self._peek().isdecimal():
                node = SyntaxNode("item", parts=(node, self._primary()))
            else:
                name = self._name()
                is_call = self._accept("(")
                node = (
                    SyntaxNode("method", name, (node, *self._items(")")))
                    if is_call
                    else SyntaxNode("attribute", name, (node,))
                )

    def _primary(self) -> SyntaxNode:
        token = self._next()
        if token == "(":
            node = self._expression()
            if self._accept(","):
                return SyntaxNode("list", parts=(node, *self._items(")")))
            self.expect(")")
            return node
        if token == "[":
            return SyntaxNode("list", parts=self._items("]"))
        if token.isidentifier() and token not in _CONSTANTS:
            return SyntaxNode("call", token, self._items(")")) if self._accept("(") else SyntaxNode("name", token)
        return SyntaxNode("constant", _read_constant(token + self._next() if token == "-" else token))

    def _items(self, end: str) -> tuple[SyntaxNode, ...]:
        items: list[SyntaxNode] = []
        while not self._accept(end):
            item = self._expression()
            items.append(SyntaxNode("keyword", item.value, (self._expression(),)) if self._accept("=") else item)
            if self._peek() != end:
                self.expect(",")
        return tuple(items)


def _read_constant(token: str) -> object:
    if token in _CONSTANTS:
        return _CONSTANTS[token]
    if token.startswith(("'", '"')):
        return _ESCAPE.sub(lambda escape: escape[0].encode().decode("unicode-escape"), token[1:-1])
    if re.fullmatch(r"\{\s*\}", token):
        return {}
    return float(token) if "." in token else int(token)
