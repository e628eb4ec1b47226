"""An SMTP server on this machine that requires a login, and keeps what it receives."""

import threading
from base64 import b64decode
from contextlib import contextmanager
from socketserver import StreamRequestHandler, ThreadingTCPServer


class _Session(StreamRequestHandler):
    def handle(self):
        self.reply("220 ready")
        recipients = []
        for line in self.rfile:
            command, _, rest = line.decode().strip().partition(" ")
            match command.upper():
                case "EHLO":
                    self.reply("250-hello\r\n250 AUTH PLAIN")
                case "AUTH":
                    self.log_in(rest.partition(" ")[2])
                case "RCPT":
                    recipients.append(rest.partition("<")[2].rstrip(">"))
                    self.reply("250 done")
                case "DATA":
                    self.reply("354 go on")
                    list(iter(self.rfile.readline, b".\r\n"))
                    self.server.recipients += recipients
                    self.reply("250 done")
                case "QUIT":
                    self.reply(self.server.farewell)
                case _:
                    self.reply("250 done")

    def log_in(self, encoded):
        if not encoded:
            self.reply("334 ")
            encoded = self.rfile.readline()
        self.server.logins += 1
        is_valid = b64decode(encoded).decode().split("\0")[1:] == self.server.credentials
        self.reply("235 welcome" if is_valid else "535 wrong password")

    def reply(self, text):
        self.wfile.write(f"{text}\r\n".encode())


@contextmanager
def mail_server(user, password):
    """Yield the server. Its `recipients` are those of the accepted mails."""
    with ThreadingTCPServer(("127.0.0.1", 0), _Session) as server:
        server.credentials, server.recipients, server.logins = [user, password], [], 0
        server.farewell = "221 bye"
        server.port = str(server.server_address[1])
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield server
        finally:
            server.shutdown()
            thread.join()
