"""Defines the tool with which a model reads the collected state of AWS resources."""

from collections.abc import Callable, Iterator

from incident_commander.core.aws.account import AccountSnapshot, Resource
from incident_commander.llm.investigation.readers import ReaderScope, SourceReader


class AwsResourceReader(SourceReader):
    """Read the settings, earlier settings, state, events, policies and network rules of AWS resources."""

    name, title, signal = "read_aws_resources", "AWS resources", "account"

    def lines(self, scope: ReaderScope) -> Iterator[str]:
        for state in scope.seen.accounts:
            for resource in sorted(state.resources, key=lambda resource: not resource.is_current):
                if self._has(scope, resource.service, (resource.name, *state.users(resource))):
                    facts = _describe_resource(resource, state, scope.allows)
                    yield from filter(
                        self._matches, (f"{resource.service or '-'}: {resource.label} {fact}" for fact in facts)
                    )


def _describe_resource(resource: Resource, state: AccountSnapshot, is_allowed: Callable[[str], bool]) -> Iterator[str]:
    yield from ["does not exist"] * resource.is_missing
    yield from (f"changed {edit.text}" + (f" at {edit.at:%H:%M:%S}" if edit.at else "") for edit in resource.earlier)
    yield from (f"reports {' '.join(report.text.split())}" for report in resource.reports)
    pairs = [f"{name}={value}" for name, value in (resource.status | resource.settings).items()]
    yield from (f"has {', '.join(pairs[at : at + 5])}" for at in range(0, len(pairs), 5))
    if linked := [
        other.label for link in resource.links if (other := state.find(link.to)) and is_allowed(other.service or "")
    ]:
        yield f"refers to {', '.join(dict.fromkeys(linked))}"
    for rule in resource.rules:
        ports = "-".join(map(str, dict.fromkeys(rule.ports)))
        yield f"{'allows' if rule.allows else 'blocks'} {rule.direction}bound {rule.peer} ports {ports} {rule.target}"
    for grant in resource.grants:
        verb = "allows" if grant.allows else "denies"
        yield f"policy {grant.policy} {verb} {', '.join(grant.actions)} on {', '.join(grant.resources)}"
