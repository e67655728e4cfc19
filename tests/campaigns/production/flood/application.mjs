// `/large` is a download of 20 MiB, `/slow` takes a second, and any other page tells the size of its request's body.
import http from "node:http";

const large = Buffer.alloc(20 << 20);
const server = http.createServer({ requestTimeout: 0, maxHeaderSize: 1 << 17 }, (request, response) => {
  if (request.url === "/large") return response.end(large);
  let size = 0;
  request.on("data", piece => (size += piece.length));
  request.on("end", () => setTimeout(() => response.end(String(size)), request.url === "/slow" ? 1000 : 0));
});
server.listen({ port: 3000, backlog: 4096 });
