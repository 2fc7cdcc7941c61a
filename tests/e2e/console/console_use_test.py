"""Using the console on a single server: searches, links, the keyboard, hostile text, and outages."""

import signal

import browser
from lib import harness


class Use(browser.TestCase):
    def test_navigation(self):
        self.browse("navigation", {"url": browser.url_of(self.server())})

    def test_hostile_text(self):
        self.browse("text", {"url": browser.url_of(self.server())})

    def test_outages(self):
        server = self.server()
        self.browse("outage", {"url": browser.url_of(server)}, kill=server.kill, start=server.start,
                    pause=lambda: harness.pause(server.process),
                    resume=lambda: server.process.send_signal(signal.SIGCONT))


if __name__ == "__main__":
    harness.main()
