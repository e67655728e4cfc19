"""Runs the example shop's API with the pages of planted.py, and with /api/work, which takes one of a few workers for 100 ms.

usage: small_shop.py PORT DSN
"""

import runpy
import socket
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import planted

SITE = socket.gethostname()
workers = threading.Semaphore(2 if SITE == "west" else 50)


def work(seconds=0.1):
    with workers:
        time.sleep(seconds)


def parse_request(handler, parse=BaseHTTPRequestHandler.parse_request):
    """Returns False for a request that has been answered here."""
    if not parse(handler):
        return False
    name = handler.path.removeprefix("/api/")
    if name in ("health", "ready"):
        work(0)
    if not (page := {**planted.PAGES, "work": work}.get(name)):
        return True
    try:
        page()
        status = 200
    except Exception:
        status = 500
    handler.reply(status, name)
    handler.wfile.flush()
    return False


planted.start(SITE)
ThreadingHTTPServer.request_queue_size = 1024
BaseHTTPRequestHandler.parse_request = parse_request
runpy.run_path("/srv/shop/api.py")
