"""Starts browsers and HTTP libraries with their default settings. Each writes to the shop's database twice a second, and prints
"order BEGAN ENDED STATUS" with times in milliseconds. Their sources are in `programs`."""

import contextlib
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

from deployment import NAME
from pyharness.sites import PLANES
from pyharness.steps import run, until

SOURCES = Path(__file__).resolve().with_name("programs")
PAGE, API = f"https://{NAME}/orders.html", f"https://{NAME}/api/login"
CHROMIUM = "chromium --headless --no-sandbox --disable-gpu --disable-background-networking --disable-component-update --enable-logging=stderr"
VISITOR, OPEN_PAGE = "Chromium, new visitor", "Chromium, open page"
KINDS = [VISITOR, OPEN_PAGE, "Firefox", "curl", "Python", "Node", "Go", "Java"]


class Order(NamedTuple):
    began: float
    ended: float
    status: str


def publish_page(deployment):
    for plane in PLANES:
        deployment.put(plane, SOURCES / "orders.html", "/srv/shop")
        deployment.on(plane, "sed -i '/^    root /a location = /orders.html {}' /etc/nginx/conf.d/shop.conf; systemctl reload nginx")
    until("the page", lambda: deployment.shell(f"curl -fsS {PAGE}"))


class Program:
    def __init__(self, deployment, kind, query=""):
        self.deployment, self.kind, self.authority = deployment, kind, deployment.dir / "web-ca.crt"
        self.home = Path(tempfile.mkdtemp(prefix=kind.partition(",")[0] + "-", dir=deployment.dir))
        trust = dict.fromkeys(["CURL_CA_BUNDLE", "NODE_EXTRA_CA_CERTS", "SSL_CERT_FILE"], self.authority)
        environment = {"PATH": os.environ["PATH"], "HOME": self.home, **trust}
        self.process = deployment.start(self.home.name, *self.command(PAGE + query), env=environment, stdin=subprocess.PIPE)

    def command(self, page):
        if self.kind in (VISITOR, OPEN_PAGE):
            self.trust_in(self.home / ".pki/nssdb")
            return ["node", SOURCES / "visitor.mjs", page, *CHROMIUM.split(), f"--user-data-dir={self.home}/profile"]
        if self.kind == "Firefox":
            self.trust_in(self.home / "profile")
            (self.home / "profile/user.js").write_text('user_pref("devtools.console.stdout.content", true);\n')
            return ["firefox-esr", "--headless", "--profile", self.home / "profile", page]
        if self.kind == "Go":
            if not (program := self.deployment.dir / "orders-go").exists():
                run("go", "build", "-o", program, SOURCES / "orders.go")
            return [program, API]
        if self.kind == "Java":
            store = self.home / "trusted"
            run("keytool", "-importcert", "-noprompt", "-file", self.authority, "-keystore", store, "-storetype", "JKS", "-storepass", "unused")
            return ["java", f"-Djavax.net.ssl.trustStore={store}", SOURCES / "Orders.java", API]
        runner, source = {"curl": ("sh", "orders.sh"), "Python": (sys.executable, "orders.py"), "Node": ("node", "orders.mjs")}[self.kind]
        return [runner, SOURCES / source, API]

    def trust_in(self, database):
        database.mkdir(parents=True)
        run("certutil", "-N", "--empty-password", "-d", f"sql:{database}")
        run("certutil", "-A", "-n", "lab", "-t", "C,,", "-i", self.authority, "-d", f"sql:{database}")

    def __enter__(self):
        if self.kind == VISITOR:
            until("Chromium to start", lambda: "the visitor waits" in self.deployment.log(self.home.name), seconds=90)
            return self
        if self.kind == OPEN_PAGE:
            self.visit()
        until(f"the first orders of {self.kind}", lambda: self.served_after(0, in_a_row=1) is not None, seconds=90)
        return self

    def __exit__(self, *_):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.deployment.wait(self.home.name)

    def visit(self):
        self.process.stdin.write(b"\n")
        self.process.stdin.flush()

    def orders(self, since):
        """Returns the orders that have ended since a time, by their start."""
        lines = re.findall(r"order (\d{13}) (\d{13}) (\w+)\W", self.deployment.log(self.home.name))
        return sorted(Order(int(began) / 1000, int(ended) / 1000, status) for began, ended, status in lines if int(ended) / 1000 >= since)

    def unsent(self):
        """Returns the number of requests that Chromium has dropped because a GOAWAY arrived while it prepared them. No server can prevent that."""
        return self.deployment.log(self.home.name).count("net::ERR_FAILED")

    def served_after(self, fault, in_a_row=4):
        """Returns the seconds from a fault to the first good order after the last failed one, or None while too few have followed."""
        good = []
        for order in self.orders(fault):
            good = [*good, order] if order.status == "200" and order.began >= fault else []
        is_served = len(good) >= in_a_row and time.time() - good[-1].ended < 5
        if not is_served:
            return None
        # An order may only have waited, after an earlier one had slipped through before the fault took effect.
        return max([min(it.ended for it in good) - fault, *(it.ended - it.began for it in good if it.began < fault + 3)])
