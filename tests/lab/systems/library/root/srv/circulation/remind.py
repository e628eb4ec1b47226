"""Queues reminders for the readers whose loans are due first."""

from common import Tube, configure, connect

settings = configure("notices")
tube = Tube(settings)
with connect(settings) as database, database.cursor() as cursor:
    cursor.execute("SELECT card FROM loans WHERE returned IS NULL ORDER BY due LIMIT 40")
    for (card,) in cursor:
        tube.put(kind="reminder", card=card)
