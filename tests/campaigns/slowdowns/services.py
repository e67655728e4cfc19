"""The services of one plane, or the store that both share: `services.py NAME HOST FIRST_PORT STORE_HOST`.

A request does some work, then calls other services one after the other. Each service has a few workers, so load makes it slower.
A line `SERVICE FACTOR` on standard input makes the work of a service take longer. The process exits
when its standard input is closed.
"""

import asyncio
import random
import sys

# For each service: the milliseconds of its own work per request, and the services that it calls.
SERVICES = {
    "web": (8, ["cart", "search"]),
    "cart": (14, ["store"]),
    "search": (16, []),
    "pay": (18, ["auth", "store"]),
    "auth": (12, ["store"]),
    "mail": (20, []),
    "store": (6, []),
}
WORKERS = 4


def port(first, service):
    return first + list(SERVICES).index(service)


async def get(host, number):
    """Whether a request on a new connection was answered with 200."""
    try:
        reader, writer = await asyncio.open_connection(host, number)
        writer.write(b"GET / HTTP/1.1\r\nhost: shop\r\nconnection: close\r\n\r\n")
        answer = await reader.read()
        writer.close()
        return answer.startswith(b"HTTP/1.1 200")
    except OSError:
        return False


async def serve(name, host, first, store_host):
    factors, chance = {}, random.Random(name)

    def handler(service):
        (work, callees), workers = SERVICES[service], asyncio.Semaphore(WORKERS * (4 if service == "store" else 1))

        async def handle(reader, writer):
            try:
                await reader.readuntil(b"\r\n\r\n")
                async with workers:
                    await asyncio.sleep(work * factors.get(service, 1) * chance.lognormvariate(0, 0.25) / 1000)
                passed = [await get(store_host if it == "store" else host, port(first, it)) for it in callees]
                status = b"200 OK" if all(passed) else b"502 Bad Gateway"
                writer.write(b"HTTP/1.1 " + status + b"\r\ncontent-length: 0\r\nconnection: close\r\n\r\n")
            except (OSError, asyncio.IncompleteReadError):
                pass  # The client has given up.
            writer.close()

        return handle

    own = [service for service in SERVICES if (service == "store") == (name == "store")]
    servers = [await asyncio.start_server(handler(service), host, port(first, service)) for service in own]
    print("ready", len(servers), flush=True)
    while line := await asyncio.to_thread(sys.stdin.readline):
        service, factor = line.split()
        factors[service] = float(factor)


if __name__ == "__main__":
    asyncio.run(serve(sys.argv[1], sys.argv[2], int(sys.argv[3]), sys.argv[4]))
