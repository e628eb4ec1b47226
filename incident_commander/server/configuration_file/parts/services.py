"""The tables of what admins have chosen about services: corrections of the topology, and the scans for risks."""

from incident_commander.core.files.documents import Content
from incident_commander.core.store import Unit
from incident_commander.incidents.risks.scan_progress import SWITCHES
from incident_commander.telemetry.topology_file import Statements
from incident_commander.web.setup.saved import SAVED_CORRECTIONS

from .part import ConfigurationDraft, ModelPart, TableChange, TableInEffect, TablePart


class CorrectionsPart(ModelPart):
    """What was confirmed or corrected on the Setup page."""

    name = "corrections"

    async def read(self, unit: Unit) -> TableInEffect:
        corrections = await self.read_saved(SAVED_CORRECTIONS, unit)
        return TableInEffect(self.dump(corrections or Statements()))

    def prepare(self, before: TableInEffect, content: Content, draft: ConfigurationDraft) -> TableChange:
        statements = Statements.model_validate(self.validate(content).model_dump())  # as it will be read back
        return TableChange(lambda unit: SAVED_CORRECTIONS.write(self.database, unit, statements))


class RiskScansPart(TablePart):
    """The sources whose scan an admin has switched on or off."""

    name = "risk_scans"

    async def read(self, unit: Unit) -> TableInEffect:
        switches = await unit.values.get(SWITCHES) or {}
        return TableInEffect({source: is_on for source, is_on in sorted(switches.items()) if is_on is not None})

    def prepare(self, before: TableInEffect, content: Content, draft: ConfigurationDraft) -> TableChange:
        switches = self.validate(content)
        return TableChange(lambda unit: unit.values.put(SWITCHES, switches))
