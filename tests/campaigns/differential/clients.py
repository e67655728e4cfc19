"""The HTTP/1 and HTTP/2 clients. They send a case as it is written, however untidy."""
import asyncio

from h2 import events
from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.exceptions import H2Error

from message import BROKEN, LONGEST_LINE, Message, read_body, read_fields, read_line
from script import CONTINUE, PAUSE, RESPONSE, play

# Only a proxy that hangs needs this long.
PATIENCE = 15
HANGS = "hangs"
TUNNEL_PROBE = b"\x00\xff through the tunnel\r\n\r\n."


async def ask(case, address):
    """Returns the responses, up to and including the first that is broken or missing."""
    reader, writer = await asyncio.open_connection(*address, limit=LONGEST_LINE)
    client = (Http2 if case.is_http2 else Http1)(case, reader, writer)
    try:
        await asyncio.wait_for(client.run(), PATIENCE)
    except TimeoutError:
        client.responses[-1].fault = HANGS
    except (ValueError, H2Error) as error:
        client.responses[-1].fault = str(error)[:60]
    except BROKEN:
        client.responses[-1].fault = "closed"
    writer.close()
    return client.responses


class Http1:
    def __init__(self, case, reader, writer):
        self.case, self.reader, self.writer = case, reader, writer
        self.responses = []
        self.arrived = {RESPONSE: asyncio.Semaphore(0), CONTINUE: asyncio.Semaphore(0)}

    async def run(self):
        sending = asyncio.create_task(self.send())
        try:
            for method in self.case.methods:
                self.responses.append(Message())
                await self.receive(self.responses[-1], method)
                self.arrived[RESPONSE].release()
        finally:
            sending.cancel()

    async def send(self):
        try:
            for step in self.case.sends:
                await (self.arrived[step].acquire() if step in self.arrived else play(step, self.writer))
        except OSError:
            # The proxy has closed the connection, which the receiving side records.
            pass

    async def read_head(self):
        version, _, rest = (await read_line(self.reader)).partition(" ")
        if not version.upper().startswith("HTTP/"):
            raise ValueError("no status line")
        status, _, reason = rest.strip().partition(" ")
        return {"status": int(status), "reason": reason.strip()}, await read_fields(self.reader)

    async def receive(self, response, method):
        start, headers = await self.read_head()
        while start["status"] // 100 == 1 and start["status"] != 101:
            response.interim.append(Message(start, headers))
            if start["status"] == 100:
                self.arrived[CONTINUE].release()
            start, headers = await self.read_head()
        response.start, response.headers = start, headers
        response.bodiless = method == "HEAD" or start["status"] == 304
        if start["status"] == 101:
            self.writer.write(TUNNEL_PROBE)
            response.body = await self.reader.readuntil(TUNNEL_PROBE)
        elif not response.bodiless and start["status"] != 204:
            await read_body(self.reader, response, until_close=True)
        response.fault = ""


def encoded(fields):
    return [(name.encode("latin-1"), value.encode("latin-1")) for name, value in fields]


def decoded(fields):
    return [(name.decode("latin-1"), value.decode("latin-1")) for name, value in fields]


def split_status(fields):
    (_, status), *headers = decoded(fields)
    return {"status": int(status)}, headers


class Http2:
    def __init__(self, case, reader, writer):
        self.case, self.reader, self.writer = case, reader, writer
        self.responses = []
        self.stream_id = None
        as_written = H2Configuration(validate_outbound_headers=False, normalize_outbound_headers=False, normalize_inbound_headers=False)
        self.connection = H2Connection(as_written)

    async def run(self):
        self.connection.initiate_connection()
        for stream in self.case.sends:
            response = Message(bodiless=(":method", "HEAD") in stream.headers)
            self.responses.append(response)
            self.stream_id = self.connection.get_next_available_stream_id()
            await self.send(stream, response)
            await self.receive_until(response, lambda: False)

    async def send(self, stream, response):
        """Stops early if the response is complete."""
        self.connection.send_headers(self.stream_id, encoded(stream.headers), end_stream=not (stream.body or stream.trailers))
        for position, step in enumerate(stream.body, 1):
            if step is PAUSE:
                self.flush()
                await play(step, self.writer)
            elif step in (CONTINUE, RESPONSE):
                await self.receive_until(response, lambda: step is CONTINUE and response.interim)
            else:
                await self.send_data(step.encode("latin-1"), response, last=position == len(stream.body) and not stream.trailers)
            if not response.fault:
                return
        if stream.trailers:
            self.connection.send_headers(self.stream_id, encoded(stream.trailers), end_stream=True)

    async def send_data(self, data, response, last):
        def room():
            return min(self.connection.local_flow_control_window(self.stream_id), self.connection.max_outbound_frame_size)

        while response.fault:
            piece, data = data[: room()], data[room() :]
            self.connection.send_data(self.stream_id, piece, end_stream=last and not data)
            if not data:
                return
            await self.receive_until(response, lambda: room() > 0)

    def flush(self):
        self.writer.write(self.connection.data_to_send())

    async def receive_until(self, response, condition):
        """Reads frames until the condition holds or the response is complete."""
        while response.fault and not condition():
            self.flush()
            # One frame at a time, so that the result does not depend on what shares a packet.
            frame = await self.reader.readexactly(9)
            frame += await self.reader.readexactly(int.from_bytes(frame[:3], "big"))
            for event in self.connection.receive_data(frame):
                if getattr(event, "stream_id", self.stream_id) == self.stream_id:
                    self.record(event, response)

    def record(self, event, response):
        match event:
            case events.InformationalResponseReceived():
                response.interim.append(Message(*split_status(event.headers)))
            case events.ResponseReceived():
                response.start, response.headers = split_status(event.headers)
                response.bodiless |= response.start["status"] == 304
                # The library tolerates these, but clients built on nghttp2, such as curl, reset the stream.
                lengths = response.values("content-length")
                if len(lengths) > 1 or response.start["status"] == 204 and lengths not in ([], ["0"]):
                    raise ValueError("invalid content-length")
            case events.DataReceived():
                response.body += event.data
                self.connection.acknowledge_received_data(event.flow_controlled_length, self.stream_id)
            case events.TrailersReceived():
                response.trailers = decoded(event.headers)
            case events.StreamEnded():
                response.fault = ""
            case events.StreamReset():
                raise ValueError("RST_STREAM")
            case events.ConnectionTerminated():
                raise ValueError("GOAWAY")
