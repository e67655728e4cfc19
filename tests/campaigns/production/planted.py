"""Shop pages and the services behind them. Ten pages at west depend on east; three do not."""
import contextlib
import queue
import socket
import socketserver
import threading
import time
from http.client import HTTPConnection

EAST, WEST, THIRD = "192.0.2.10", "198.51.100.10", "203.0.113.10"
HOSTS = {"east": EAST, "west": WEST, "third": THIRD}
DB, NAMES, RATES, FEED, GATEWAY, FRAUD, TOKENS, INDEX = range(9101, 9109)
JOBS, AUDIT, LICENCE, METRICS, CATALOG, BANNER, DIRECTORY, MEDIA = range(9111, 9119)
state = {}
pool, audit_log = queue.Queue(), queue.Queue(200)

def need(ok, why):
    if not ok:
        raise RuntimeError(why)
    return "ok"

def talk(conn, line):
    conn.sendall(line.encode() + b"\n")
    with conn.makefile() as stream:
        answer = stream.readline()
    need(answer.endswith("\n"), "connection closed")
    return answer.strip()

def ask(host, port, line, timeout=2):
    with socket.create_connection((host, port), timeout) as conn:
        return talk(conn, line)

def every(seconds, job):
    def loop():
        while True:
            with contextlib.suppress(Exception):
                job()
            time.sleep(seconds)
    threading.Thread(target=loop, daemon=True).start()

class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True
    request_queue_size = 128

def listen(host, port, answer=lambda line: "ok", session=None):
    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            with contextlib.suppress(OSError, RuntimeError, queue.Empty):
                if session:
                    return session(self)
                for line in self.rfile:
                    self.wfile.write(answer(line.decode().strip()).encode() + b"\n")
    every(1, Server((host, port), Handler).serve_forever)

def listen_udp(host, port, answer):
    sock = socket.socket(type=socket.SOCK_DGRAM)
    sock.bind((host, port))
    every(0, lambda: sock.sendto(answer.encode(), sock.recvfrom(512)[1]) if answer else sock.recv(512))

def listen_http(host, port, head):
    def session(client):
        while client.rfile.readline().strip():
            pass
        client.wfile.write(f"HTTP/1.0 {head}\r\nContent-Length: 0\r\n\r\n".encode())
    listen(host, port, session=session)

def lease(seconds):
    """A service that answers "ok" only while someone keeps renewing it."""
    renewed = [time.monotonic()]
    def answer(line):
        if line == "renew":
            renewed[0] = time.monotonic()
        return "ok" if time.monotonic() - renewed[0] < seconds else "expired"
    return answer

def broker():
    """Workers dial in and wait; each job goes to the next idle one."""
    idle = queue.Queue()
    def session(client):
        if client.rfile.readline().strip() == b"worker":
            return idle.put(client.connection.dup())
        while True:
            worker = idle.get(timeout=3)
            with worker, contextlib.suppress(OSError, RuntimeError):
                worker.settimeout(2)
                return client.wfile.write(talk(worker, "render").encode() + b"\n")
    return session

def work(host):
    with socket.create_connection((host, JOBS), 20) as conn:
        talk(conn, "worker")
        conn.sendall(b"ok\n")

def serve(site):
    here = HOSTS[site]
    if site == "third":
        listen(here, GATEWAY, lambda line: ask(EAST, FRAUD, line))
        listen(here, LICENCE, lease(75))
        listen_http(here, DIRECTORY, f"302 Found\r\nLocation: http://{EAST}:{MEDIA}/photo")
        return
    for port in RATES, INDEX, CATALOG, BANNER:
        listen(here, port)
    listen(here, FEED, lease(40))
    listen(here, JOBS, session=broker())
    if site == "east":
        for port in DB, FRAUD, AUDIT:
            listen(here, port)
        listen(here, TOKENS, lambda line: "130")
        listen_udp(here, NAMES, f"{EAST} {WEST}")
        listen_udp(here, METRICS, None)
        listen_http(here, MEDIA, "200 OK")
        every(15, lambda: ask(THIRD, LICENCE, "renew"))
        for host in EAST, WEST:
            every(10, lambda host=host: ask(host, FEED, "renew"))
            for _ in range(4):
                every(0.05, lambda host=host: work(host))

def resolve():
    with socket.socket(type=socket.SOCK_DGRAM) as sock:
        sock.settimeout(2)
        sock.sendto(b"rates.shop.internal", (EAST, NAMES))
        records = sock.recv(512).decode().split()
    state["rates"] = (next(host for host in records if host == state["here"]), time.monotonic() + 60)

def refresh_token():
    state["token"] = time.monotonic() + int(ask(EAST, TOKENS, "issue"))

def ship_audit():
    record = audit_log.get()
    while True:
        with contextlib.suppress(OSError, RuntimeError):
            return ask(EAST, AUDIT, record)
        time.sleep(1)

def start(site):
    state["here"] = HOSTS[site]
    for _ in range(4):
        pool.put(socket.create_connection((EAST, DB), 5))
    resolve()
    refresh_token()
    every(45, refresh_token)
    every(0, ship_audit)
    every(0.5, lambda: audit_log.put("heartbeat"))

def orders():
    """Depends on east's database, through a pool of connections opened at start."""
    conn = pool.get(timeout=5)
    try:
        conn = conn or socket.create_connection((EAST, DB), 5)
        talk(conn, "select")
    except Exception:
        conn = conn and conn.close()
        raise
    finally:
        pool.put(conn)

def shipping():
    """Depends on east's UDP name server to find a local service; answers are cached for 60 s."""
    if time.monotonic() > state["rates"][1]:
        resolve()
    ask(state["rates"][0], RATES, "quote")

def prices():
    """Depends on a feed that east pushes every 10 s; prices older than 40 s are refused."""
    need(ask(state["here"], FEED, "get") == "ok", "prices are stale")
def payment():
    """Depends on the gateway at the third site, which asks east's fraud check."""
    ask(THIRD, GATEWAY, "charge", 4)
def account():
    """Depends on a 130 s token that a background thread renews at east every 45 s."""
    need(time.monotonic() < state["token"], "token expired")
def invoice():
    """Depends on workers at east that dial in to the local job broker."""
    ask(state["here"], JOBS, "job", 5)
def refund():
    """Depends on east's audit collector: the page blocks once 200 records are unsent."""
    audit_log.put("refund")
def route_planner():
    """Depends on a 75 s licence at the third site, which only a job at east renews."""
    need(ask(THIRD, LICENCE, "check") == "ok", "licence expired")

def photos():
    """Depends on east's media server, whose address comes in a redirect from the third site."""
    with contextlib.closing(HTTPConnection(THIRD, DIRECTORY, timeout=3)) as conn:
        conn.request("GET", "/photo")
        _, _, address, path = conn.getresponse().getheader("Location").split("/", 3)
    with contextlib.closing(HTTPConnection(address, timeout=3)) as conn:
        conn.request("GET", "/" + path)
        need(conn.getresponse().status == 200, "no photo")

def search():
    """Depends on east's index: three tries with backoff use up the 2.5 s deadline before the local fallback."""
    deadline = time.monotonic() + 2.5
    for host in EAST, EAST, EAST, state["here"]:
        need(time.monotonic() < deadline, "deadline exceeded")
        with contextlib.suppress(OSError, RuntimeError):
            return ask(host, INDEX, "find", 1)
        time.sleep(1)
    raise RuntimeError("no index")

def catalog():
    """Depends only on the local catalog service."""
    ask(state["here"], CATALOG, "list")
def home():
    """Depends on nothing; sends east a UDP counter and ignores the outcome."""
    with contextlib.suppress(OSError), socket.socket(type=socket.SOCK_DGRAM) as sock:
        sock.sendto(b"home:1|c", socket.MSG_DONTWAIT, (EAST, METRICS))
def offers():
    """Depends on the local banner service; east's is preferred but gets only 0.15 s."""
    with contextlib.suppress(OSError, RuntimeError):
        return ask(EAST, BANNER, "get", 0.15)
    ask(state["here"], BANNER, "get")

PAGES = {page.__name__.replace("_", "-"): page for page in (
    orders, shipping, prices, payment, account, invoice, refund, route_planner, photos, search, catalog, home, offers)}
HARMLESS = {"catalog", "home", "offers"}
