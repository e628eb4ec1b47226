"""Generates the mail service's load: employees who use Roundcube, and mail that arrives from outside."""

import http.client
import queue
import random
import re
import smtplib
import ssl
import threading
import time
import urllib.parse

ACTIONS_PER_SECOND = 0.9
EMPLOYEES = 16
MAX_CONCURRENT_ACTIONS = 24
TIMEOUT_SECONDS = 20
TLS = ssl.create_default_context(cafile="/etc/ssl/corp/ca.crt")
BROWSER = "Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0"
ASSETS = ("/skins/elastic/images/logo.svg", "/skins/elastic/images/favicon.ico", "/skins/elastic/watermark.html")
SUBJECTS = ("Invoice", "Meeting notes", "Delivery date", "Holiday plan", "Quarterly figures")


class PageError(Exception):
    """Roundcube did not return the page that the employee asked for."""


class Employee:
    """One person's browser, which logs in again after a failure."""

    def __init__(self, number):
        self.number, self.cookies, self.token = number, {}, None

    def do(self, action):
        try:
            (action if self.token else Employee.log_in)(self)
        except PageError:
            self.token = None
            raise

    def log_in(self):
        self.cookies, self.token = {}, None
        form = {"_task": "login", "_action": "login", "_user": address(self.number), "_pass": "lab-mailbox"}
        form["_token"] = find(r'"request_token":"(\w+)"', self.request("/"))
        self.request("/?_task=login", form)
        self.token = find(r'"task":"mail".*"request_token":"(\w+)"', self.request("/?_task=mail&_mbox=INBOX"))

    def list_mail(self):
        find("set_rowcount", self.request("/?_task=mail&_action=list&_mbox=INBOX&_remote=1"))

    def read_mail(self):
        listing = self.request("/?_task=mail&_action=list&_mbox=INBOX&_remote=1")
        find("set_rowcount", listing)
        if newest := re.search(r"add_message_row\((\d+)", listing):
            self.request(f"/?_task=mail&_action=preview&_mbox=INBOX&_framed=1&_uid={newest[1]}")

    def send_mail(self):
        page = self.request("/?_task=mail&_action=compose", follow=True)
        form = {
            "_token": self.token,
            "_id": find(r'"compose_id":"(\w+)"', page),
            "_from": address(self.number),
            "_to": address(random.randint(1, EMPLOYEES)),
            "_subject": random.choice(SUBJECTS),
            "_message": text(),
        }
        find("sent_successfully", self.request("/?_task=mail&_action=send&_framed=1", form))

    def list_contacts(self):
        find("set_rowcount", self.request("/?_task=addressbook&_action=list&_source=0&_remote=1"))

    def keep_alive(self):
        self.request("/?_task=mail&_action=keep-alive&_remote=1")

    def load_asset(self):
        self.request(random.choice(ASSETS))

    def request(self, path, form=None, follow=False):
        headers = {"User-Agent": BROWSER, "Cookie": "; ".join(map("=".join, self.cookies.items()))}
        if form:
            headers["Content-Type"] = "application/x-www-form-urlencoded"
        source = (f"10.30.0.{10 + self.number}", 0)
        connection = http.client.HTTPSConnection(
            "webmail.corp.example", timeout=TIMEOUT_SECONDS, source_address=source, context=TLS
        )
        try:
            connection.request("POST" if form else "GET", path, form and urllib.parse.urlencode(form), headers)
            response = connection.getresponse()
            body = response.read().decode(errors="replace")
        finally:
            connection.close()
        for cookie in response.headers.get_all("Set-Cookie", ()):
            name, value = cookie.split(";")[0].split("=", 1)
            self.cookies[name] = value
        if response.status >= 400:
            raise PageError(f"{path} returned status {response.status}.")
        if follow and response.status == 302:
            return self.request(urllib.parse.urljoin("/", response.headers["Location"]))
        return body


def receive_mail():
    recipient = address(random.randint(1, EMPLOYEES))
    message = f"From: office@partner.example\nTo: {recipient}\nSubject: {random.choice(SUBJECTS)}\n\n{text()}"
    with smtplib.SMTP("smtp.corp.example", 25, "mail.partner.example", TIMEOUT_SECONDS, ("10.30.0.250", 0)) as server:
        server.sendmail("office@partner.example", recipient, message)


WEIGHTS = {
    Employee.load_asset: 32,
    Employee.keep_alive: 25,
    Employee.list_contacts: 9,
    Employee.list_mail: 12,
    Employee.read_mail: 7,
    Employee.send_mail: 3,
    Employee.log_in: 2,
    receive_mail: 10,
}


def address(number):
    return f"user{number}@corp.example"


def text():
    return "Please have a look at this before Friday.\n" * random.randint(2, 80)


def find(pattern, page):
    """Return the last group of the first match, which the page must contain."""
    if not (match := re.search(pattern, page, re.DOTALL)):
        raise PageError(f"The page does not contain {pattern}.")
    return match[match.lastindex or 0]


def perform(action, idle, slots):
    try:
        if action is receive_mail:
            action()
        else:
            employee = idle.get(timeout=TIMEOUT_SECONDS)
            try:
                employee.do(action)
            finally:
                idle.put(employee)
    except (OSError, PageError, http.client.HTTPException, queue.Empty) as error:
        print(time.strftime("%T"), action.__name__, repr(error), flush=True)
    finally:
        slots.release()


def main():
    idle, slots = queue.Queue(), threading.Semaphore(MAX_CONCURRENT_ACTIONS)
    for number in range(1, EMPLOYEES + 1):
        idle.put(Employee(number))
    for _ in range(EMPLOYEES):
        slots.acquire()
        perform(Employee.log_in, idle, slots)
    while True:
        time.sleep(random.expovariate(ACTIONS_PER_SECOND))
        if slots.acquire(blocking=False):
            action = random.choices(list(WEIGHTS), list(WEIGHTS.values()))[0]
            threading.Thread(target=perform, args=(action, idle, slots), daemon=True).start()


main()
