"""Stores certificates, each with its plan, so that both can be checked offline."""

from sqlalchemy import select
from sqlmodel import col

from incident_commander.core.base import IncidentId
from incident_commander.core.fixes.ballot import Certificate
from incident_commander.core.fixes.plan import Plan
from incident_commander.core.privacy.needed_secrets import hide_arguments

from ..repository import Repository
from ..tables import CertificateRow


class CertificateConflict(Exception):
    """The round already has a certificate for a different plan or from different ballots."""


class Certificates(Repository):
    """Provides access to the certificates within one transaction."""

    async def save(self, certificate: Certificate, plan: Plan) -> None:
        """Store the certificate of a round with its plan. Storing the same certificate again has no effect.

        Raises:
            ValueError: the certificate is for another plan.
            CertificateConflict: that round has another certificate.
        """
        if certificate.plan_digest != plan.digest:
            raise ValueError(f"the certificate is for plan {certificate.plan_digest!r}, not for {plan.digest!r}")
        row = await self._session.get(CertificateRow, (certificate.incident_id, certificate.round))
        if row is None:
            self._session.add(
                CertificateRow(
                    incident_id=certificate.incident_id,
                    round=certificate.round,
                    plan_digest=certificate.plan_digest,
                    certificate=certificate.model_dump_json(),
                    plan=self._dump(plan, hide_arguments),
                )
            )
            await self._session.flush()
        elif Certificate.model_validate_json(row.certificate) != certificate:
            raise CertificateConflict(
                f"round {certificate.round} of incident {certificate.incident_id!r} has a certificate for plan "
                f"{row.plan_digest!r} already; a new decision needs a new round"
            )

    async def of_incident(self, incident_id: IncidentId) -> tuple[tuple[Certificate, Plan], ...]:
        """Return an incident's certificates with their plans, by round."""
        query = select(CertificateRow).where(col(CertificateRow.incident_id) == incident_id)
        query = query.order_by(col(CertificateRow.round))
        return tuple(
            (Certificate.model_validate_json(row.certificate), self._parse(Plan, row.plan))
            for row in await self._session.scalars(query)
        )
