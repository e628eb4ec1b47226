"""Simulates desktop mail clients, each of which logs in over IMAP and keeps its connection open."""

import imaplib
import random
import threading
import time

USERS = range(21, 91)
SECONDS_BETWEEN_STARTS = 0.5


def stay_connected(number):
    while True:
        try:
            with imaplib.IMAP4("imap.corp.example", timeout=60) as server:
                server.login(f"user{number}@corp.example", "lab-mailbox")
                server.select()
                while True:
                    time.sleep(random.uniform(20, 40))
                    server.noop()
        except (OSError, imaplib.IMAP4.error) as error:
            print(time.strftime("%T"), number, repr(error), flush=True)
            time.sleep(random.uniform(20, 40))


for user in USERS:
    threading.Thread(target=stay_connected, args=(user,)).start()
    time.sleep(SECONDS_BETWEEN_STARTS)
