"""Cases in which order and timing matter: reuse, pipelining, packet boundaries, uploads and upgrades."""
from request_cases import CHUNKED
from script import CLOSE, CONTINUE, ECHO, PAUSE, RESPONSE, Request, Stream
from script import both, chunks, filler, h1, h2, pseudo_headers, request_head, response, response_head

GET = request_head(target="/next")
POST = Request(method="POST", body="hello").http1()
CHUNKED_POST = request_head(CHUNKED, method="POST") + chunks("hel", "lo")
UNTIDY_GET = request_head(target='/?q="a"')
WEBSOCKET = ["Sec-WebSocket-Key: MDEyMzQ1Njc4OWFiY2RlZg==", "Sec-WebSocket-Version: 13"]
# HAProxy checks that this matches the key.
WEBSOCKET_ACCEPT = "Sec-WebSocket-Accept: BACScCJPNqyz+UBoqMH89VmURoA="


def sequences():
    pairs = {
        "gets": (GET, GET),
        "after-body": (POST, GET),
        "after-large-body": (Request(method="POST", body=filler(200_000)).http1(), POST),
        "after-chunks": (CHUNKED_POST, POST),
        "after-trailer": (request_head(CHUNKED, method="POST") + chunks("a", trailers=["X-Sum: 1"]), GET),
        "after-extra-crlf": (POST + "\r\n", GET),
        "after-HEAD": (request_head(method="HEAD"), GET),
        "after-1.0-keep-alive": (request_head("Connection: keep-alive", version="HTTP/1.0"), GET),
        "after-refused-upgrade": (request_head("Connection: Upgrade", "Upgrade: websocket", *WEBSOCKET), UNTIDY_GET),
        "after-close": (request_head("Connection: close"), GET),
        "untidy-after-get": (GET, UNTIDY_GET),
        "untidy-after-body": (POST, UNTIDY_GET),
        "untidy-after-chunks": (CHUNKED_POST, UNTIDY_GET),
        "escaped-after-untidy": (UNTIDY_GET, request_head(target="/?q=%22a%22")),
        "malformed-after-body": (POST, "\x01 nonsense\r\n\r\n"),
    }
    for name, (first, second) in pairs.items():
        methods = (first.partition(" ")[0], "GET")
        yield h1(f"pipeline-{name}", first + second, methods=methods)
        yield h1(f"reuse-{name}", [first, RESPONSE, second], methods=methods)
    yield h1("pipeline-40", "".join(request_head(target=f"/{n}") for n in range(40)), methods=("GET",) * 40)
    # By its length, the body contains a request. By its chunks, that request follows it.
    hidden = chunks() + GET
    yield h1("pipeline-ambiguous", request_head(f"Content-Length: {len(hidden)}", CHUNKED, method="POST") + hidden, methods=("POST", "GET"))
    answers = {
        "plane-closes": [response("Connection: close"), CLOSE],
        "body-until-close": [response_head() + "hello", CLOSE],
        "1.0-response": [response(version="HTTP/1.0"), CLOSE],
        "error-status": response(status="500 Internal Server Error"),
        "excess-body": response() + "more",
        "excess-response": response() + response(body="for nobody"),
    }
    for name, answer in answers.items():
        yield from both(f"reuse-after-{name}", [Request(), Request(method="POST", body="hello")], answer)


def in_packets(text, size):
    return [step for at in range(0, len(text), size) for step in (text[at : at + size], PAUSE)]


def packet_boundaries():
    for size in 1, 7:
        for name, text in {"get": GET, "untidy": UNTIDY_GET, "body": POST, "chunks": CHUNKED_POST}.items():
            yield h1(f"split-{name}-by-{size}", in_packets(text, size))
        yield from both(f"split-response-by-{size}", Request(), in_packets(response_head(CHUNKED) + chunks("hello"), size))
    yield h1("split-like-http2-preface", ["PR", PAUSE, request_head(method="OPFIND")])
    yield h1("split-second-head", [POST + GET[:9], RESPONSE, GET[9:]], methods=("POST", "GET"))


def half_close():
    # The plane waits, so that the proxy sees the client's FIN before the response.
    late = [PAUSE] * 20 + [response()]
    for name, text in {"get": GET, "body": POST, "1.0": request_head(version="HTTP/1.0")}.items():
        yield h1(f"half-close-after-{name}", [text, CLOSE], late)
    for name, text in {"head": GET[:-2], "body": POST[:-2], "chunks": CHUNKED_POST.removesuffix(chunks())}.items():
        yield h1(f"half-close-within-{name}", [text, PAUSE, CLOSE])


def uploads():
    expect, length = "Expect: 100-continue", "Content-Length: 5"
    expecting = request_head(expect, length, method="PUT")
    yield h1("expect-waits", [expecting, CONTINUE, "hello"])
    yield h1("expect-upper", [request_head("Expect: 100-Continue", length, method="PUT"), CONTINUE, "hello"])
    yield h1("expect-chunked", [request_head(expect, CHUNKED, method="PUT"), CONTINUE, chunks("hello")])
    yield h1("expect-in-1.0", request_head(expect, length, method="PUT", version="HTTP/1.0") + "hello")
    yield h1("expect-refused", expecting, response(status="401 Unauthorized"), early=True)
    yield h2("expect-waits", Stream([*pseudo_headers("PUT"), ("expect", "100-continue")], [CONTINUE, "hello"]))
    yield from both("expect-does-not-wait", Request(expect, method="PUT", body="hello"))
    yield from both("expect-no-body", Request(expect, method="PUT", body=""))
    answers = {
        "200": response(),
        "401": response(status="401 Unauthorized"),
        "413-and-close": [response("Connection: close", status="413 Too Large"), CLOSE],
    }
    for name, answer in answers.items():
        # The client never finishes, so the answer is early however slow the plane is.
        begun = filler(1000)
        yield h1(f"early-{name}", request_head("Content-Length: 1000000", method="PUT") + begun, answer, early=True)
        yield h1(f"early-{name}-chunked", request_head(CHUNKED, method="PUT") + "5\r\nhello\r\n", answer, early=True)
        yield h2(f"early-{name}", Stream(pseudo_headers("PUT"), [begun, RESPONSE]), answer, early=True)


def upgrades():
    def offer(protocol, *lines, connection="Upgrade", **start):
        return request_head(f"Connection: {connection}", f"Upgrade: {protocol}", *lines, **start)

    def accept(protocol, greeting=""):
        return [response_head("Connection: Upgrade", f"Upgrade: {protocol}", WEBSOCKET_ACCEPT, status="101 Switching Protocols") + greeting, ECHO]

    websocket = offer("websocket", *WEBSOCKET)
    yield h1("upgrade-websocket", websocket, accept("websocket"))
    yield h1("upgrade-websocket-case", offer("WebSocket", *WEBSOCKET), accept("WebSocket"))
    yield h1("upgrade-with-keep-alive", offer("websocket", *WEBSOCKET, connection="keep-alive, Upgrade"), accept("websocket"))
    yield h1("upgrade-untidy-target", offer("websocket", *WEBSOCKET, target='/?a="b"'), accept("websocket"))
    yield h1("upgrade-plane-speaks-first", websocket, accept("websocket", "\x81\x02hi"))
    yield h1("upgrade-client-speaks-at-once", websocket + "\x81\x00", accept("websocket"))
    yield h1("upgrade-refused", websocket, response(status="403 Forbidden"))
    yield h1("upgrade-not-in-connection", request_head("Upgrade: websocket", *WEBSOCKET))
    yield h1("upgrade-spdy", offer("SPDY/3.1", "Content-Length: 0", method="POST"), accept("SPDY/3.1"))
    yield h1("upgrade-tcp-with-body", offer("tcp", "Content-Length: 2", method="POST") + "{}", accept("tcp"))
    yield h1("upgrade-choice", offer("a/1, b/2"), accept("b/2"))
    yield h1("upgrade-h2c", offer("h2c", "HTTP2-Settings: AAMAAABk", connection="Upgrade, HTTP2-Settings"), accept("h2c"))


def cases():
    for group in uploads, packet_boundaries, half_close, upgrades, sequences:
        yield from group()
