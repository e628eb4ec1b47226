"""Converts the notes of rentals to normalized Unicode."""

import time

BATCH = 20
PAUSE_SECONDS = 2


def apply(cursor):
    cursor.execute("ALTER TABLE rentals ADD COLUMN IF NOT EXISTS note_nfc text")
    last = 0
    while True:
        cursor.execute(
            "UPDATE rentals SET note_nfc = normalize(note) WHERE id IN"
            " (SELECT id FROM rentals WHERE id > %s ORDER BY id LIMIT %s) RETURNING id",
            [last, BATCH],
        )
        if not cursor.rowcount:
            return
        last = max(cursor.fetchall())[0]
        time.sleep(PAUSE_SECONDS)
