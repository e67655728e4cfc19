"""Single requests, to which the plane gives its usual answer."""
from script import DATE, HOST, PAUSE, Request, Stream, both, chunks, filler, h1, h2, head, pseudo_headers, request_head

CHUNKED = "Transfer-Encoding: chunked"

# Each is tried in the path and in the query.
CHARACTERS = {
    "quote": '"', "angles": "<b>", "braces": "{a}", "brackets": "[0]", "backtick": "`", "backslash": "\\", "caret": "^", "bar": "|",
    "delimiters": "!$&'()*+,;=:@~", "utf8": "\xc3\xa9", "latin1": "\xe9", "space": " ", "tab": "\t", "control": "\x01",
    "delete": "\x7f", "fragment": "#top", "escapes": "%2F%2f%20%22%25", "bad-escape": "%zz", "escaped-nul": "%00",
}
TARGETS = {
    "promql": '/api?query=up{job="api"}',
    "raw-and-escaped": '/a`%60?q="%22',
    "dots": "/a/./b/../c",
    "above-root": "/../a",
    "slashes": "//a///b/",
    "empty-query": "/a?",
    "two-queries": "/a?b?c",
    "url-in-path": "/proxy/http://other.test/",
    "no-slash": "a/b",
    "only-query": "?a",
    "7k": "/" + filler(7000),
    "14k": "/?" + filler(14_000),
}
METHODS = ["HEAD", "POST", "PUT", "DELETE", "PATCH", "OPTIONS", "TRACE", "PROPFIND", "PURGE", "M-SEARCH", "get", "G(T"]
HOSTS = {
    "port": f"{HOST}:8080", "default-port": f"{HOST}:80", "empty-port": f"{HOST}:", "bad-port": f"{HOST}:x", "upper": "SHOP.Test",
    "final-dot": f"{HOST}.", "underscore": "my_shop", "ipv4": "127.0.0.1", "ipv6": "[::1]:8080", "empty": "", "space": "a b.test",
    "slash": f"{HOST}/a", "user": f"me@{HOST}", "utf8": "caf\xc3\xa9.test", "escaped": "%2Frun%2Fshop.sock", "list": "a.test,b.test",
}
# These are tried in responses too.
FIELDS = {
    "empty": ["X-A: "],
    "twice": ["X-A: 1", "X-B: 2", "X-A: 3"],
    "name-case": ["x-lower: a", "X-UPPER: B", "sOaPaCtIoN: c"],
    "name-underscore": ["X_A: 1"],
    "name-symbols": ["X.!#$%&'*+^`|~: 1"],
    "name-space": ["X A: 1"],
    "name-brackets": ["X[a]: 1"],
    "name-utf8": ["X-\xe2\x82\xac: 1"],
    "value-utf8": ["X-A: caf\xc3\xa9"],
    "value-latin1": ["X-A: caf\xe9"],
    "value-tab": ["X-A: a\tb"],
    "value-padded": ["X-A:  \ta \t"],
    "value-json": ['X-A: {"a": [1, "b:c"]}'],
    "value-control": ["X-A: a\x01b"],
    "value-delete": ["X-A: a\x7fb"],
    "value-nul": ["X-A: a\x00b"],
    "value-cr": ["X-A: a\rb"],
    **{f"size-{size}k": [f"X-A: {filler(size * 1000)}"] for size in (3, 7, 14, 40)},
    **{f"count-{count}": [f"X{n}: a" for n in range(count)] for count in (90, 110, 300)},
}
# The same, but only HTTP/1 can express them.
UNTIDY_LINES = {
    "no-space": ["X-A:1"],
    "space-before-colon": ["X-A : 1"],
    "no-colon": ["X-A"],
    "no-name": [": 1"],
    "folded": ["X-A: 1", " 2"],
    "folded-with-tab": ["X-A: 1,", "\t2"],
    "one-bare-lf": ["X-A: 1\nX-B: 2"],
    "named-in-connection": ["Connection: X-A", "X-A: 1"],
    "keep-alive": ["Connection: Keep-Alive", "Keep-Alive: timeout=60"],
    "proxy-connection": ["Proxy-Connection: keep-alive"],
}
REQUEST_FIELDS = {
    "browser": ["User-Agent: Mozilla/5.0 (X11)", "Accept: text/html,*/*;q=0.8", "Accept-Encoding: gzip, br", "Priority: u=0, i"],
    "cookie": ['Cookie: a=1; b="x y";c'],
    "cookies": ["Cookie: a=1", "X-A: 1", "Cookie: b=2"],
    "cookies-150": [f"Cookie: c{n}=1" for n in range(150)],
    "authorization": ["Authorization: Bearer a.b.c"],
    "proxy-authorization": ["Proxy-Authorization: Basic YTpi"],
    "range": ["Range: bytes=0-1,-2", 'If-Range: "a"'],
    "conditional": ['If-None-Match: W/"a"', f"If-Modified-Since: {DATE}"],
    "forwarded-for": ["X-Forwarded-For: 192.0.2.1, unknown", "X-Forwarded-For: 192.0.2.2"],
    "forwarded-proto": ["X-Forwarded-Proto: https"],
    "forwarded-others": ["Forwarded: for=192.0.2.1", "X-Forwarded-Host: a.test", "X-Real-IP: 192.0.2.1", "Via: 1.1 a"],
    "request-id": ["X-Request-Id: 1"],
    "te-trailers": ["TE: trailers"],
    "te-gzip": ["TE: gzip, trailers"],
    "connection-close": ["Connection: close"],
    "expect-unknown": ["Expect: wonders"],
    "four-of-7k": [f"X{n}: {filler(7000)}" for n in range(4)],
    "second-host": ["Host: other.test"],
    "same-host-again": [f"Host: {HOST}"],
}
REQUEST_LINES = {
    "http-1.0": "GET / HTTP/1.0",
    "http-1.2": "GET / HTTP/1.2",
    "http-2.0": "GET / HTTP/2.0",
    "lower-version": "GET / http/1.1",
    "no-version": "GET /",
    "two-spaces": "GET  /  HTTP/1.1",
    "tabs": "GET\t/\tHTTP/1.1",
    "final-space": "GET / HTTP/1.1 ",
    "first-space": " GET / HTTP/1.1",
    "after-empty-lines": "\r\n\r\nGET / HTTP/1.1",
    "indented-header": "GET / HTTP/1.1\r\n X-A: 1",
    "absolute": f"GET http://{HOST}/a?b HTTP/1.1",
    "absolute-https": f"GET https://{HOST}/a HTTP/1.1",
    "absolute-no-path": f"GET http://{HOST} HTTP/1.1",
    "absolute-only-query": f"GET http://{HOST}?a HTTP/1.1",
    "absolute-other-host": "GET http://other.test/a HTTP/1.1",
    "absolute-user": f"GET http://me@{HOST}/a HTTP/1.1",
    "get-asterisk": "GET * HTTP/1.1",
    "not-http": "\x16\x03\x01\x02\x00",
    "70k": f"GET /{filler(70_000)} HTTP/1.1",
}
# Header lines and the bytes after them. These are tried in responses too.
FRAMINGS = {
    "length-zeros": (["Content-Length: 005"], "hello"),
    "length-plus": (["Content-Length: +5"], "hello"),
    "length-negative": (["Content-Length: -5"], "hello"),
    "length-hex": (["Content-Length: 0x5"], "hello"),
    "length-empty": (["Content-Length: "], ""),
    "length-overflow": ([f"Content-Length: {2**64 + 5}"], "hello"),
    "length-twice": (["Content-Length: 5", "Content-Length: 5"], "hello"),
    "length-list": (["Content-Length: 5, 5"], "hello"),
    "length-conflict": (["Content-Length: 5", "Content-Length: 4"], "hello"),
    "length-space-before-colon": (["Content-Length : 5"], "hello"),
    "length-named-in-connection": (["Connection: Content-Length", "Content-Length: 5"], "hello"),
    "length-and-chunked": (["Content-Length: 3", CHUNKED], chunks("hello")),
    "chunked-and-length": ([CHUNKED, "Content-Length: 3"], chunks("hello")),
    "chunked": ([CHUNKED], chunks("hel", "lo")),
    "chunked-empty": ([CHUNKED], chunks()),
    "chunked-bytewise": ([CHUNKED], chunks(*filler(500))),
    "chunked-300k": ([CHUNKED], chunks(filler(200_000), filler(100_000))),
    "chunked-upper": (["Transfer-Encoding: CHUNKED"], chunks("hello")),
    "chunked-twice": ([CHUNKED, CHUNKED], chunks("hello")),
    "chunked-folded": (["Transfer-Encoding:", " chunked"], chunks("hello")),
    "coding-gzip-chunked": (["Transfer-Encoding: gzip, chunked"], chunks("hello")),
    "coding-chunked-gzip": (["Transfer-Encoding: chunked, gzip"], chunks("hello")),
    "coding-identity": (["Transfer-Encoding: identity", "Content-Length: 5"], "hello"),
    "chunk-extension": ([CHUNKED], '5;a=1;b="x;y"\r\nhello\r\n0;c\r\n\r\n'),
    "chunk-extension-lf": ([CHUNKED], "5;a\nb\r\nhello\r\n0\r\n\r\n"),
    "chunk-size-padded": ([CHUNKED], "0000000A\r\nhellohello\r\n000\r\n\r\n"),
    "chunk-size-space": ([CHUNKED], "5 \r\nhello\r\n0\r\n\r\n"),
    "chunk-size-bad": ([CHUNKED], "x\r\nhello\r\n0\r\n\r\n"),
    "chunk-size-overflow": ([CHUNKED], "10000000000000005\r\nhello\r\n0\r\n\r\n"),
    "chunk-too-long": ([CHUNKED], "3\r\nhello\r\n0\r\n\r\n"),
    "chunk-bare-lf": ([CHUNKED], "5\nhello\n0\n\n"),
    "trailer": ([CHUNKED, "Trailer: X-Sum"], chunks("hello", trailers=["X-Sum: 1"])),
    "trailer-undeclared": ([CHUNKED], chunks("hello", trailers=["X-Sum: 1", "X-Sum: 2"])),
    "trailer-length": ([CHUNKED], chunks("hello", trailers=["Content-Length: 1"])),
}


def in_both_versions():
    for name, text in CHARACTERS.items():
        yield f"path-{name}", Request(target=f"/a{text}z")
        yield f"query-{name}", Request(target=f"/?q=a{text}z")
    for name, target in TARGETS.items():
        yield f"target-{name}", Request(target=target)
    yield "target-asterisk", Request(method="OPTIONS", target="*")
    for method in METHODS:
        yield f"method-{method}", Request(method=method)
    for name, host in HOSTS.items():
        yield f"host-{name}", Request(host=host)
    for name, lines in (FIELDS | REQUEST_FIELDS).items():
        yield f"header-{name}", Request(*lines)
    for method in "GET", "HEAD", "POST", "DELETE":
        yield f"body-of-{method}", Request(method=method, body="hello")
    for name, body in {"empty": "", "binary": "".join(map(chr, range(256))), "1M": filler(1_000_000)}.items():
        yield f"body-{name}", Request(method="PUT", body=body)
    yield "body-like-request", Request(method="POST", body=request_head("X-A: 1", " 2", target='/"a"'))
    yield "body-grpc-web", Request("Content-Type: application/grpc-web+proto", method="POST", body="\0\0\0\0\0")


def in_http1():
    for name, line in REQUEST_LINES.items():
        yield f"line-{name}", head(line, f"Host: {HOST}")
    for name, lines in UNTIDY_LINES.items():
        yield f"header-{name}", request_head(*lines)
    for name, (lines, body) in FRAMINGS.items():
        yield name, request_head(*lines, method="POST") + body
    yield "header-size-70k", request_head(f"X-A: {filler(70_000)}")
    yield "header-count-3000", request_head(*(f"X{n}: {filler(10)}" for n in range(3000)))
    yield "bare-lf", request_head("X-A: 1").replace("\r", "")
    yield "host-missing", head("GET / HTTP/1.1")
    yield "host-missing-in-1.0", head("GET / HTTP/1.0")
    yield "host-named-in-connection", request_head("Connection: Host")
    yield "chunked-GET", request_head(CHUNKED) + chunks("hello")
    yield "chunked-in-1.0", request_head(CHUNKED, method="POST", version="HTTP/1.0") + chunks("hello")
    yield "body-in-1.0", request_head("Content-Length: 5", method="POST", version="HTTP/1.0") + "hello"
    yield "method-CONNECT", head(f"CONNECT {HOST}:443 HTTP/1.1", f"Host: {HOST}:443")


def in_http2():
    get, post = pseudo_headers(), pseudo_headers("POST")
    method, scheme, authority, path = get
    for missing in get:
        yield f"pseudo-no-{missing[0][1:]}", Stream([field for field in get if field != missing])
    yield "pseudo-host-for-authority", Stream([method, scheme, path, ("host", HOST)])
    yield "pseudo-https", Stream([method, (":scheme", "https"), authority, path])
    yield "pseudo-reversed", Stream(get[::-1])
    yield "pseudo-late", Stream([method, scheme, authority, ("x-a", "1"), path])
    yield "pseudo-twice", Stream([*get, (":path", "/b")])
    yield "pseudo-unknown", Stream([*get, (":a", "1")])
    yield "target-empty", Stream(pseudo_headers(target=""))
    yield "target-absolute", Stream(pseudo_headers(target="http://other.test/"))
    yield "target-crlf", Stream(pseudo_headers(target="/ HTTP/1.1\r\nX-A: 1"))
    yield "header-name-upper", Stream([*get, ("X-A", "1")])
    yield "header-value-crlf", Stream([*get, ("x-a", "1\r\nx-b: 2")])
    yield "body-no-length", Stream(post, ["hel", PAUSE, "lo"])
    yield "body-no-length-GET", Stream(get, ["hello"])
    yield "body-empty-frames", Stream(post, ["", "hello", ""])
    yield "body-only-empty-frame", Stream(get, [PAUSE, ""])
    yield "length-too-large", Stream([*post, ("content-length", "9")], ["hello"])
    yield "length-too-small", Stream([*post, ("content-length", "3")], ["hello"])
    yield "length-twice", Stream([*post, ("content-length", "5"), ("content-length", "5")], ["hello"])
    yield "length-conflict", Stream([*post, ("content-length", "5"), ("content-length", "4")], ["hello"])
    yield "chunked", Stream([*post, ("transfer-encoding", "chunked")], [chunks("hello")])
    yield "trailer", Stream([*post, ("trailer", "x-sum")], ["hello"], [("x-sum", "1")])
    yield "trailer-undeclared", Stream(post, ["hello"], [("x-sum", "1")])


def cases():
    for name, request in in_both_versions():
        yield from both(f"request-{name}", request)
    for name, script in in_http1():
        yield h1(f"request-{name}", script)
    for name, stream in in_http2():
        yield h2(f"request-{name}", stream)
