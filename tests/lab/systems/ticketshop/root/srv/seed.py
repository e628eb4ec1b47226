"""Creates the organizer, the event, its tickets, and the API token of the box office."""

import os
from datetime import UTC, datetime, timedelta

import django
from django_scopes import scopes_disabled

os.environ["DJANGO_SETTINGS_MODULE"] = "pretix.settings"
django.setup()


@scopes_disabled()
def seed():
    from pretix.base.models import Organizer

    organizer = Organizer.objects.create(name="Concert Hall", slug="hall")
    event = organizer.events.create(
        name="Summer Festival",
        slug="festival",
        currency="EUR",
        date_from=datetime.now(UTC) + timedelta(days=90),
        live=True,
        plugins="pretix.plugins.manualpayment",
    )
    event.settings.payment_manual__enabled = True
    event.settings.mail_attach_tickets = False
    quota = event.quotas.create(name="Grounds", size=20000)
    for name, price in (("Day ticket", 39), ("Weekend ticket", 69)):
        quota.items.add(event.items.create(name=name, default_price=price, admission=True))
    team = organizer.teams.create(name="Box office", all_events=True, can_view_orders=True, can_change_orders=True)
    team.tokens.create(name="Box office", token="lab-box-office")


seed()
