"""The table `[alert_intake]`, without which a rebuilt installation would refuse the alerts of every sender."""

from incident_commander.core.access.alert_secret import ALERT_SECRET, OPENNESS, SavedAlertSecret
from incident_commander.core.files.documents import BadContent, Content
from incident_commander.core.settings import AlertAccess
from incident_commander.core.store import Unit

from .part import ConfigurationDraft, TableChange, TableInEffect, TablePart


class AlertIntakePart(TablePart):
    """The alert secret and the choice of Setup. An old export must not undo what an admin has restricted there."""

    name = "alert_intake"

    async def read(self, unit: Unit) -> TableInEffect:
        saved = await unit.values.get(ALERT_SECRET) or SavedAlertSecret()
        return TableInEffect(_build_content(saved.reveal(self.database), saved.access), stored=saved)

    def prune(self, before: TableInEffect, written: Content) -> Content:
        """Keep what the file omits, because senders depend on it."""
        return before.content | written

    def normalise(self, before: TableInEffect, content: Content, draft: ConfigurationDraft) -> Content:
        entry = self.validate(content)
        return _build_content(entry.secret.get_secret_value() if entry.secret else "", entry.access)

    def prepare(self, before: TableInEffect, content: Content, draft: ConfigurationDraft) -> TableChange:
        saved: SavedAlertSecret = before.stored
        secret, access = content.get("secret", ""), content.get("access", "secret")
        is_replaced = secret != before.content.get("secret", "")
        if is_replaced and saved.was_revoked:
            problem = "this secret may have been revoked in Setup. Export again, or remove this line"
            raise BadContent((self.name, "secret"), problem)
        if saved.was_restricted and OPENNESS[access] > OPENNESS[saved.access]:
            problem = "this access was restricted in Setup. Export again, or remove this line"
            raise BadContent((self.name, "access"), problem)

        async def write(unit: Unit) -> None:
            changed = saved.replace_secret(self.database, secret) if is_replaced else saved
            await unit.values.put(ALERT_SECRET, changed.model_copy(update={"access": access}))

        warnings = []
        if is_replaced and saved.seed:
            warnings.append("After this change, alerts that use the current secret are refused.")
        return TableChange(write, widens=True, warnings=warnings)


def _build_content(secret: str, access: AlertAccess) -> Content:
    content = {"secret": secret} if secret else {}
    return content if access == "secret" else content | {"access": access}
