"""Runs the example shop's API with more pages, and with the faults that /run/shop-faults.json lists. Health pages stay healthy.

usage: faulty_shop.py PORT DSN
"""

import collections
import json
import random
import runpy
import socket
import struct
import time
import zlib
from http.server import BaseHTTPRequestHandler
from pathlib import Path

FAULTS = Path("/run/shop-faults.json")
PAGES = ("/pages/", "/api/products/", "/api/search", "/api/offers", "/api/inbox")
PAGE = b"." * 2000
arrivals = collections.deque(maxlen=1000)


def strikes(fault, handler):
    """See `Fault` in partial.py."""
    now = time.time()
    customer = zlib.crc32(handler.headers.get("X-Forwarded-For", "").split(",")[0].encode()) % 100
    return (
        handler.command in fault["methods"]
        and handler.path.startswith(fault["path"])
        and customer < fault["customers"]
        and random.uniform(0, 100) < fault["percent"]
        and now % 4 < fault["seconds_of_four"]
        and (not fault["needs_login"] or "Cookie" in handler.headers)
        and sum(at > now - 2 for at in list(arrivals)) / 2 > fault["above_rate"]
    )


def answer(handler, how):
    handler.rfile.read(int(handler.headers.get("Content-Length", 0)))
    if how == "hang":
        time.sleep(10)
    if how == "reset":
        handler.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    if isinstance(how, str):
        handler.close_connection = True
    if how not in ("hang", "reset"):
        handler.send_response(200 if how == "cut" else how)
        for name, value in ("Content-Length", len(PAGE)), ("X-Served-By", socket.gethostname()), *[("Location", "/login")] * (how == 302):
            handler.send_header(name, value)
        handler.end_headers()
        handler.wfile.write(PAGE[:1000] if how == "cut" else PAGE)
        handler.wfile.flush()


def parse_request(handler, parse=BaseHTTPRequestHandler.parse_request):
    """Returns False for a request that has been answered here."""
    if not parse(handler):
        return False
    if handler.path in ("/api/health", "/api/ready"):
        return True
    arrivals.append(time.time())
    faults = json.loads(FAULTS.read_text())
    how = next((it["answer"] for it in faults if strikes(it, handler)), 200 if handler.path.startswith(PAGES) else None)
    if how == 200 and handler.path == "/api/inbox":
        time.sleep(3)
    if how:
        answer(handler, how)
    return not how


BaseHTTPRequestHandler.parse_request = parse_request
runpy.run_path("/srv/shop/api.py")
