//! The parts of JSON-RPC that the MCP library leaves out: the error for a line that is not JSON,
//! and batches, which the protocol version 2025-03-26 requires. Other lines pass unchanged.

use std::io;
use std::sync::Arc;

use rmcp::model::{ClientJsonRpcMessage, ErrorCode, JsonRpcMessage};
use serde_json::{Value, json};
use tokio::io::{
    AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader,
};
use tokio::sync::Mutex;

use super::limits::{BATCH_MESSAGES, BATCHES, MESSAGE_BYTES};

/// A batch whose response is incomplete.
#[derive(Debug, Default)]
struct Batch {
    /// The IDs of the requests that have no response yet.
    waiting: Vec<Value>,
    responses: Vec<Value>,
}

/// Splits the client's batches into single messages, and joins the responses to them.
#[derive(Debug, Default)]
struct Batches {
    open: Vec<Batch>,
    /// Lines that are ready for the client.
    outbox: Vec<u8>,
}

impl Batches {
    /// Takes a line from the client, and returns the lines for the server.
    fn accept_from_client(&mut self, line: &[u8]) -> Vec<u8> {
        let text = line.trim_ascii();
        let mut for_server = Vec::new();
        match serde_json::from_slice(text) {
            Ok(Value::Array(messages)) => for_server = self.split(messages),
            Ok(message) => {
                self.note_cancellation(&message);
                for_server.extend(line);
            }
            Err(_) if text.is_empty() => {}
            Err(_) => self.send(&error(ErrorCode::PARSE_ERROR, "the line is not JSON")),
        }
        self.send_complete();
        for_server
    }

    fn split(&mut self, messages: Vec<Value>) -> Vec<u8> {
        if !(1..=BATCH_MESSAGES).contains(&messages.len()) || self.open.len() >= BATCHES {
            let why = format!(
                "send at most {BATCHES} batches at once, each of 1 to {BATCH_MESSAGES} messages"
            );
            self.send(&error(ErrorCode::INVALID_REQUEST, &why));
            return Vec::new();
        }
        let (mut batch, mut valid) = (Batch::default(), Vec::new());
        for message in messages {
            match serde_json::from_value::<ClientJsonRpcMessage>(message.clone()) {
                Ok(JsonRpcMessage::Request(_)) if !batch.waiting.contains(&message["id"]) => {
                    batch.waiting.push(message["id"].clone());
                    valid.push(message);
                }
                Ok(JsonRpcMessage::Request(_)) | Err(_) => {
                    let why = "a message of the batch is invalid, or repeats an ID";
                    batch.responses.push(error(ErrorCode::INVALID_REQUEST, why));
                }
                Ok(_) => valid.push(message),
            }
        }
        self.open.push(batch);
        valid.iter().for_each(|message| self.note_cancellation(message));
        valid.iter().flat_map(|message| format!("{message}\n").into_bytes()).collect()
    }

    /// Stops waiting for a cancelled request, which may get no response.
    fn note_cancellation(&mut self, message: &Value) {
        if message["method"] == "notifications/cancelled" {
            let cancelled = &message["params"]["requestId"];
            self.open.iter_mut().for_each(|batch| batch.waiting.retain(|id| id != cancelled));
        }
    }

    /// Adds a line from the server to the batch that waits for it, or else queues it for the
    /// client.
    fn accept_from_server(&mut self, line: &[u8]) {
        let message: Value = serde_json::from_slice(line).unwrap_or_default();
        let is_response = message.get("method").is_none();
        let answers = |batch: &&mut Batch| is_response && batch.waiting.contains(&message["id"]);
        match self.open.iter_mut().find(answers) {
            Some(batch) => {
                batch.waiting.retain(|id| *id != message["id"]);
                batch.responses.push(message);
            }
            None => self.outbox.extend(line),
        }
        self.send_complete();
    }

    fn send_complete(&mut self) {
        let complete: Vec<Batch> =
            self.open.extract_if(.., |batch| batch.waiting.is_empty()).collect();
        // A batch of only notifications gets no response.
        for batch in complete.into_iter().filter(|batch| !batch.responses.is_empty()) {
            self.send(&Value::Array(batch.responses));
        }
    }

    fn send(&mut self, message: &Value) {
        self.outbox.extend(format!("{message}\n").into_bytes());
    }
}

/// Builds the response to a message whose ID is unknown.
fn error(code: ErrorCode, why: &str) -> Value {
    json!({ "jsonrpc": "2.0", "id": null, "error": { "code": code, "message": why } })
}

/// The stream to the client, and its open batches.
#[derive(Debug)]
pub(super) struct Client<W> {
    batches: Batches,
    output: W,
}

impl<W: AsyncWrite + Unpin> Client<W> {
    pub(super) fn shared(output: W) -> Arc<Mutex<Self>> {
        Arc::new(Mutex::new(Self { batches: Batches::default(), output }))
    }

    async fn flush(&mut self) -> io::Result<()> {
        self.output.write_all(&std::mem::take(&mut self.batches.outbox)).await?;
        self.output.flush().await
    }
}

/// Passes the client's messages to the server, until the client closes `input`.
pub(super) async fn relay_requests(
    input: impl AsyncRead + Unpin,
    mut server: impl AsyncWrite + Unpin,
    client: Arc<Mutex<Client<impl AsyncWrite + Unpin>>>,
) -> io::Result<()> {
    let mut input = BufReader::new(input);
    let mut at_line_start = true;
    loop {
        let mut bytes = Vec::new();
        if (&mut input).take(MESSAGE_BYTES as u64).read_until(b'\n', &mut bytes).await? == 0 {
            return Ok(());
        }
        let ends_line = bytes.ends_with(b"\n");
        // A line over the size limit is passed on unparsed, in pieces. The library rejects it with
        // an error that carries the request's ID.
        if at_line_start && ends_line {
            let mut client = client.lock().await;
            bytes = client.batches.accept_from_client(&bytes);
            client.flush().await?;
        }
        at_line_start = ends_line;
        server.write_all(&bytes).await?;
    }
}

/// Passes the server's messages to the client, until the server ends.
pub(super) async fn relay_responses(
    server: impl AsyncRead + Unpin,
    client: Arc<Mutex<Client<impl AsyncWrite + Unpin>>>,
) -> io::Result<()> {
    let mut server = BufReader::new(server);
    let mut line = Vec::new();
    while server.read_until(b'\n', &mut line).await? > 0 {
        let mut client = client.lock().await;
        client.batches.accept_from_server(&line);
        client.flush().await?;
        line.clear();
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ping(id: usize) -> Value {
        json!({ "jsonrpc": "2.0", "id": id, "method": "ping" })
    }

    fn pong(id: usize) -> Value {
        json!({ "jsonrpc": "2.0", "id": id, "result": {} })
    }

    fn line(message: &Value) -> Vec<u8> {
        format!("{message}\n").into_bytes()
    }

    fn sent(batches: &mut Batches) -> Vec<Value> {
        let text = String::from_utf8(std::mem::take(&mut batches.outbox)).unwrap();
        text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    #[test]
    fn batch_is_answered_when_each_request_is_answered_or_cancelled() {
        let mut batches = Batches::default();
        let for_server = batches.accept_from_client(&line(&json!([ping(1), ping(2)])));
        assert_eq!(for_server, [line(&ping(1)), line(&ping(2))].concat());
        batches.accept_from_server(&line(&pong(2)));
        batches.accept_from_server(&line(&pong(3)));
        assert_eq!(sent(&mut batches), [pong(3)]);
        let cancel = json!([{
            "jsonrpc": "2.0", "method": "notifications/cancelled", "params": { "requestId": 1 },
        }]);
        assert_eq!(batches.accept_from_client(&line(&cancel)), line(&cancel[0]));
        assert_eq!(sent(&mut batches), [json!([pong(2)])]);
        assert!(batches.open.is_empty());
    }

    #[test]
    fn invalid_lines_and_batches_beyond_the_limits_get_errors() {
        let mut batches = Batches::default();
        let mut code = |line: &[u8]| {
            batches.accept_from_client(line);
            sent(&mut batches)
                .first()
                .and_then(|it| it.get(0).unwrap_or(it)["error"]["code"].as_i64())
        };
        assert_eq!(code(b"\r\n"), None);
        assert_eq!(code(b"{\"id\": 1,\n"), Some(-32700));
        assert_eq!(code(b"[]\n"), Some(-32600));
        assert_eq!(code(b"[1]\n"), Some(-32600));
        let pings = |count| line(&(0..count).map(ping).collect());
        assert_eq!(code(&pings(BATCH_MESSAGES + 1)), Some(-32600));
        (0..BATCHES).for_each(|_| assert_eq!(code(&pings(BATCH_MESSAGES)), None));
        assert_eq!(code(&pings(1)), Some(-32600));
    }
}
