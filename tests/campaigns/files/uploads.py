"""An application that stores the body of `POST /NAME` in /srv/app/NAME, and syncs nothing."""

from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path


class Uploads(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def answer(self):
        self.send_response(200)
        self.send_header("Content-Length", "2")
        self.end_headers()
        self.wfile.write(b"ok")

    def do_GET(self):
        self.answer()

    def do_POST(self):
        Path("/srv/app", self.path[1:]).write_bytes(self.rfile.read(int(self.headers["Content-Length"])))
        self.answer()

    def log_message(self, *_):
        pass


ThreadingHTTPServer.request_queue_size = 1024
ThreadingHTTPServer(("", 3000), Uploads).serve_forever()
