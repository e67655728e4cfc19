"""The web server of one plane: `plane.py NAME HOST PORT`.

A request waits for one of a few workers, works, and then waits for a store that both planes share. `/health` does the same, but never
fails. A line of JSON on standard input replaces the faults, and is echoed. The process exits when its standard input is closed.
"""

import asyncio
import json
import random
import sys

WORKERS, WORK_MS, STORE_MS = 8, 15, 5
# errors: percent of requests that get 500. slow, store: factors of the work and of the store's time. cut: the gateway whose
# connections are reset. boom: whether /boom gets 500.
HEALTHY = {"errors": 0, "slow": 1, "store": 1, "cut": None, "boom": False}


async def serve(name, host, port):
    faults, chance, workers = dict(HEALTHY), random.Random(name), asyncio.Semaphore(WORKERS)

    async def handle(reader, writer):
        try:
            while True:
                head = (await reader.readuntil(b"\r\n\r\n")).decode().lower()
                if head.startswith("post"):
                    await reader.readexactly(1)
                if f"x-gateway: {faults['cut']}" in head:
                    return writer.transport.abort()
                async with workers:
                    await asyncio.sleep(WORK_MS * faults["slow"] * chance.lognormvariate(0, 0.25) / 1000)
                await asyncio.sleep(STORE_MS * faults["slow"] * faults["store"] / 1000)
                path = head.split()[1]
                fails = path != "/health" and chance.random() * 100 < faults["errors"] or path == "/boom" and faults["boom"]
                writer.write(f"HTTP/1.1 {500 if fails else 200} -\r\nx-plane: {name}\r\ncontent-length: 0\r\n\r\n".encode())
                if "connection: close" in head:
                    break
        except (OSError, asyncio.IncompleteReadError):
            pass  # The client has closed its connection.
        writer.close()

    async with await asyncio.start_server(handle, host, port, backlog=1024):
        print("ready", flush=True)
        while line := await asyncio.to_thread(sys.stdin.readline):
            faults.update(HEALTHY, **json.loads(line))
            print(line, end="", flush=True)


if __name__ == "__main__":
    asyncio.run(serve(sys.argv[1], sys.argv[2], int(sys.argv[3])))
