# Shell functions that cause the faults which the guides show. They run in a network namespace of the test.

start_receiver() {
    echo '127.0.0.1 localhost pager.example chat.example tickets.example' > hosts && mount --bind hosts /etc/hosts &&
        openssl req -x509 -newkey ed25519 -nodes -subj /CN=receiver -keyout receiver.key -out receiver.crt \
            -addext basicConstraints=critical,CA:FALSE -addext 'subjectAltName=DNS:pager.example,DNS:chat.example,DNS:tickets.example' ||
        return
    python3 "$TESTS/receiver.py" &> receiver.log &
}

# Reads a receiver's TOML table from standard input, and appends it to every controller's controller.toml,
# with the receiver's certificate as `ca`.
add_receiver() {
    printf '%s\n' "$(cat)" "ca = '$PWD/receiver.crt'" | tee -a prod/?/controller.toml
}

# Adds a route to port 8081, on which west is much slower than east. Health checks use another port,
# so they keep passing.
start_slow_route() {
    add_route web 8081
    python3 - &> slow.log <<'END' &
import socketserver, time
class Plane(socketserver.BaseRequestHandler):
    def handle(self):
        if self.request.recv(1024):
            time.sleep(0.01 if self.request.getsockname()[0] == "192.0.2.20" else 1)
            self.request.sendall(b"HTTP/1.0 200 OK\r\n\r\n")
socketserver.TCPServer.request_queue_size = 1024
socketserver.ThreadingTCPServer(("", 8081), Plane).serve_forever()
END
}

# Sends one request through the gateway from each of 250 addresses.
send_users() {
    python3 - <<'END'
import socket, time
users = []
for host in range(1, 251):
    users.append(socket.create_connection(("127.0.0.1", 7480), source_address=(f"127.0.1.{host}", 0)))
    users[-1].sendall(b"GET /healthz HTTP/1.0\r\n\r\n")
    time.sleep(0.004)
for user in users:
    user.recv(1)
END
}
