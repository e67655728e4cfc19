#!/usr/bin/python3
"""An application that keeps each note in a file."""

from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

NOTES = Path("/srv/my notes")


class Handler(BaseHTTPRequestHandler):
    def answer(self, text: str) -> None:
        self.send_response(200)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())

    def do_GET(self) -> None:
        self.answer(" ".join(it.name for it in NOTES.iterdir()) if self.path == "/all" else "well")

    def do_POST(self) -> None:
        (NOTES / self.path[1:]).write_bytes(self.rfile.read(int(self.headers["Content-Length"])))
        self.answer("saved")


ThreadingHTTPServer(("", 3000), Handler).serve_forever()
