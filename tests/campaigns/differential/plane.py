"""The scripted server behind one proxy in one case."""
import asyncio

from message import BROKEN, LONGEST_LINE, Message, read_body, read_fields, read_line
from script import CLOSE, ECHO, play, response_head, steps


class Plane:
    def __init__(self, case):
        self.case = case
        self.requests = []

    async def listen(self, address):
        return await asyncio.start_server(self.serve, *address, limit=LONGEST_LINE)

    async def serve(self, reader, writer):
        try:
            while await self.exchange(reader, writer):
                pass
            # Closing with unread bytes would send a reset, which can overtake the response.
            await reader.read()
        except (*BROKEN, asyncio.CancelledError):
            pass
        finally:
            writer.close()

    async def exchange(self, reader, writer):
        """Records and answers one request. Returns whether another may follow on this connection."""
        method, _, rest = (await read_line(reader)).partition(" ")
        target, _, version = rest.rpartition(" ")
        request = Message({"method": method, "target": target}, await read_fields(reader))
        first = not self.requests
        early = first and self.case.early
        self.requests.append(request)
        if not early:
            if "100-continue" in request.tokens("expect") and version == "HTTP/1.1":
                writer.write(b"HTTP/1.1 100 Continue\r\n\r\n")
            await read_body(reader, request, until_close=False)
        request.fault = ""

        script = steps(self.case.answer if first and self.case.answer else self.usual_answer(method))
        if ECHO in script and not (request.values("upgrade") and "upgrade" in request.tokens("connection")):
            script = [self.usual_answer(method)]
        for step in script:
            if step is ECHO:
                while data := await reader.read(65536):
                    writer.write(data)
            else:
                await play(step, writer)
        return not early and CLOSE not in script

    def usual_answer(self, method):
        # The number shows a response that reaches the wrong request.
        body = f"answer {len(self.requests)}"
        return response_head(f"Content-Length: {len(body)}") + ("" if method == "HEAD" else body)
