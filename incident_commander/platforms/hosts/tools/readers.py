"""Defines the tool with which a model reads the collected reports of hosts."""

from collections.abc import Iterator

from incident_commander.core.hosts import HostState
from incident_commander.llm.investigation.briefing.diffs import SHORT_DIFF_LINES
from incident_commander.llm.investigation.briefing.platform_states import HostFact
from incident_commander.llm.investigation.citations import MAX_SECTION_LINES, Note
from incident_commander.llm.investigation.readers import Reader, ReaderScope

from .collecting import collect_host_facts, describe_host_coverage


class HostReportReader(Reader):
    """Read a service's processes, resources, ports, connections and changed files, or a whole Linux host by name."""

    name, title, signal = "read_host", "host reports", "host"

    def lines(self, scope: ReaderScope) -> Iterator[str]:
        of_hosts = [(host, self._facts(host, scope)) for host in scope.seen.hosts]
        read = [host for host, facts in of_hosts if facts and scope.allows(host.component)]
        yield from map(Note, describe_host_coverage(read, scope.seen.window.start))
        yield from (Note(f"{host.name}: {text}") for host in read if host.report for text in host.report.problems)
        for fact in sorted((fact for _, facts in of_hosts for fact in facts), key=lambda fact: fact.is_minor):
            if self._matches(f"{fact.topic} {fact.text} {fact.diff}"):
                words = () if self._matches(fact.text) else self.words
                yield from fact.lines(MAX_SECTION_LINES if self.containing else SHORT_DIFF_LINES, words)

    def _facts(self, host: HostState, scope: ReaderScope) -> list[HostFact]:
        """Return the facts about the component. Only a reader who may see the machine can ask for it by name."""
        names = (host.name, host.component, *host.aliases) if scope.allows(host.component) else ()
        facts = collect_host_facts(host, scope.onset)
        return [fact for fact in facts if self._has(scope, fact.component, (fact.service, *names))]
