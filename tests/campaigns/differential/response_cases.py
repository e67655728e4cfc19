"""Responses of the plane to ordinary requests."""
from request_cases import CHUNKED, FIELDS, FRAMINGS, UNTIDY_LINES
from script import CLOSE, DATE, MARK, PAUSE, Request, both, chunks, filler, h1, head, request_head, response, response_head

STATUSES = [201, 205, 299, 404, 418, 429, 500, 502, 503, 599, 600, 999]
STATUS_LINES = {
    "own-reason": "HTTP/1.1 200 All is well",
    "empty-reason": "HTTP/1.1 200 ",
    "no-reason": "HTTP/1.1 200",
    "latin1-reason": "HTTP/1.1 404 Non trouv\xe9",
    "long-reason": f"HTTP/1.1 400 {filler(2000)}",
    "two-spaces": "HTTP/1.1  200  OK",
    "two-digits": "HTTP/1.1 20 OK",
    "four-digits": "HTTP/1.1 2000 OK",
    "http-1.0": "HTTP/1.0 200 OK",
    "http-1.2": "HTTP/1.2 200 OK",
    "lower-version": "http/1.1 200 OK",
    "after-empty-line": "\r\nHTTP/1.1 200 OK",
}
HINTS = head("HTTP/1.1 103 Early Hints", "Link: </a.css>; rel=preload")
ANSWERS = {
    "redirect": response("Location: http://other.test/a b?c={d}", status="302 Found"),
    "cookies": response(f"Set-Cookie: a=1; Expires={DATE}", "Set-Cookie: b=2; HttpOnly", "Set-Cookie: a=3"),
    "challenges": response('WWW-Authenticate: Basic realm="a"', "WWW-Authenticate: Bearer", status="401 Unauthorized"),
    "proxy-challenge": response("Proxy-Authenticate: Basic", status="407 Proxy Authentication Required"),
    "date-and-server": response(f"Date: {DATE}", "Server: shop/1", 'ETag: W/"a"', "Vary: *", 'Alt-Svc: h3=":443"'),
    "compressed": response("Content-Encoding: gzip", body="\x1f\x8b\x08\x00"),
    "offers-upgrade": response("Upgrade: h2,h2c", "Connection: Upgrade"),
    "demands-upgrade": response("Upgrade: websocket", "Connection: Upgrade", status="426 Upgrade Required"),
    "bare-lf": response("X-A: 1").replace("\r", ""),
    "body-empty": response(body=""),
    "body-1M": response(body=filler(1_000_000)),
    "events": [response_head("Content-Type: text/event-stream", CHUNKED), PAUSE, "8\r\ndata:1\n\n\r\n", PAUSE, chunks("data:2\n\n")],
    "until-close": [response_head(), "hel", PAUSE, "lo", CLOSE],
    "until-close-empty": [response_head("Connection: close"), CLOSE],
    "until-close-1.0": [response_head(version="HTTP/1.0"), filler(100_000), CLOSE],
    "chunked-in-1.0": [response_head(CHUNKED, version="HTTP/1.0") + chunks("hello"), CLOSE],
    "none": [CLOSE],
    "not-http": ["220 mail.test ESMTP\r\n", CLOSE],
    "truncated-head": [response_head()[:-2], CLOSE],
    "truncated-body": [response()[:-2], PAUSE, CLOSE],
    "truncated-before-body": [response_head("Content-Length: 5"), PAUSE, CLOSE],
    "truncated-chunk": [response_head(CHUNKED) + "5\r\nhel", PAUSE, CLOSE],
    "truncated-between-chunks": [response_head(CHUNKED) + "5\r\nhello\r\n", PAUSE, CLOSE],
    # nginx takes an unexpected 1xx for the final response, and reads its body until the plane closes.
    "interim-100": [head("HTTP/1.1 100 Continue") + response(), CLOSE],
    "interim-102": [head("HTTP/1.1 102 Processing"), PAUSE, response(), CLOSE],
    "interim-103": [HINTS, PAUSE, response(), CLOSE],
    "interim-103-twice": [HINTS + HINTS + response(), CLOSE],
    "unasked-101": [response_head("Upgrade: websocket", "Connection: Upgrade", status="101 Switching Protocols"), CLOSE],
}
RANGES = {
    "one": response("Content-Range: bytes 0-4/10", "Accept-Ranges: bytes", status="206 Partial Content"),
    "several": response("Content-Type: multipart/byteranges; boundary=a", body="--a\r\n\r\nh\r\n--a--", status="206 Partial Content"),
    "refused": response("Content-Range: bytes */0", status="416 Range Not Satisfiable"),
}


def without_body():
    """A second request follows each, to show that both connections are still in step."""
    framings = {"plain": [], "zero-length": ["Content-Length: 0"], "length": ["Content-Length: 5"], "chunked": [CHUNKED]}
    for kind, method, status in ("HEAD", "HEAD", "200 OK"), ("204", "GET", "204 No Content"), ("304", "GET", "304 Not Modified"):
        requests = [Request(method=method), Request(target="/next")]
        for name, lines in framings.items():
            yield from both(f"response-{kind}-{name}", requests, response_head(*lines, status=status))
        yield from both(f"response-{kind}-body", requests, response(status=status))


def answers():
    for status in STATUSES:
        yield f"status-{status}", response(status=f"{status} Reason")
    for name, line in STATUS_LINES.items():
        yield f"line-{name}", [head(line, MARK, "Content-Length: 5") + "hello", CLOSE]
    for name, lines in (FIELDS | UNTIDY_LINES).items():
        yield f"header-{name}", response(*lines)
    for name, (lines, body) in FRAMINGS.items():
        # A proxy that ignores the framing waits for the end of the connection.
        yield name, [response_head(*lines) + body, PAUSE, CLOSE]
    yield from ANSWERS.items()


def cases():
    all_answers = dict(answers())
    for name, answer in all_answers.items():
        yield from both(f"response-{name}", Request(), answer)
    for name in "chunked", "until-close", "trailer":
        yield h1(f"response-{name}-to-1.0", request_head(version="HTTP/1.0"), all_answers[name])
    yield from both("response-trailer-asked-for", Request("TE: trailers"), all_answers["trailer"])
    for name, answer in RANGES.items():
        yield from both(f"response-range-{name}", Request("Range: bytes=0-4"), answer)
    yield from without_body()
