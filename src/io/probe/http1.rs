//! A minimal HTTP/1.1 client (RFC 9112) for one GET, which parses the response as leniently as
//! `curl`.
//!
//! HTTP libraries are stricter, and would report a server as down although it serves its users.
//! This parser accepts bare line feeds, unusual `Content-Length` values and a response that ends
//! when the connection closes.

use biplane_model::ProbeFault;
use bytes::{Buf as _, BytesMut};
use hyper::header::{
    CONNECTION, CONTENT_LENGTH, HeaderMap, HeaderName, HeaderValue, TRANSFER_ENCODING,
};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::time::Instant;

use super::fault::{self, short};
use super::http::{Body, GetRequest, Head};
use super::limits;
use super::progress::{Progress, Stage};

/// The first bytes of an HTTP/1 response.
const VERSION: &[u8] = b"HTTP/";
/// The first bytes from an HTTP/2 server, after the frame length: the header of a SETTINGS frame
/// (RFC 9113, section 3.4).
const SETTINGS: [u8; 6] = [4, 0, 0, 0, 0, 0];
/// Size of the length field of an HTTP/2 frame, in bytes.
const FRAME_LENGTH: usize = 3;
/// Size of the first read, in bytes. Most health pages then need no second one.
const FIRST_READ: usize = 1024;

/// Sends a request and reads the response. If `judge_head` rejects the head, the body is not read.
pub(super) async fn fetch<S>(
    mut stream: S,
    question: GetRequest<'_>,
    judge_head: impl FnOnce(&Head) -> Result<(), ProbeFault>,
    keep: bool,
    progress: &mut Progress,
) -> Result<Body, ProbeFault>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let request = encode_request(question)?;
    let asked = Instant::now();
    let sent = async {
        stream.write_all(&request).await?;
        stream.flush().await
    };
    sent.await.map_err(|error| fault::of_socket(&error))?;
    let mut answer =
        ResponseReader { stream, buffer: BytesMut::with_capacity(FIRST_READ), ended: false };
    if answer.detect_version().await? == DetectedVersion::Http2 {
        progress.in_http2 = true;
        return Err(no_answer("it speaks HTTP/2"));
    }
    progress.timings.first_byte = asked.elapsed();
    let head = answer.final_head().await?;
    judge_head(&head)?;
    progress.stage = Stage::Answered { status: head.status, bytes: 0 };
    let mut body = Body::default();
    match BodyFraming::of(&head)? {
        BodyFraming::Bytes(length) => answer.bytes(length, &mut body, keep, progress).await?,
        BodyFraming::Chunks => answer.chunks(&mut body, keep, progress).await?,
        BodyFraming::Connection => {
            while !body.is_cut() && answer.has_more().await? {
                let all = answer.buffer.split();
                body.take(&all, keep, progress);
            }
        }
    }
    // The next response must begin at the next byte.
    progress.keep_alive &= !body.is_cut()
        && !answer.ended
        && answer.buffer.is_empty()
        && !lists(&head, CONNECTION, b"close");
    Ok(body)
}

/// Returns whether a header with a comma-separated list has this item.
fn lists(head: &Head, name: HeaderName, item: &[u8]) -> bool {
    let lines = head.headers.get_all(name).iter();
    let mut items = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b','));
    items.any(|listed| listed.trim_ascii().eq_ignore_ascii_case(item))
}

/// Serialises the request.
fn encode_request(question: GetRequest<'_>) -> Result<Vec<u8>, ProbeFault> {
    let request = question.request(())?;
    let start = format!("GET {} HTTP/1.1\r\n", request.uri());
    let mut parts = Vec::with_capacity(4 * request.headers().len() + 2);
    parts.push(start.as_bytes());
    for (name, value) in request.headers() {
        parts.extend([name.as_str().as_bytes(), b": ", value.as_bytes(), b"\r\n"]);
    }
    parts.push(b"\r\n");
    Ok(parts.concat())
}

fn no_answer(why: impl std::fmt::Display) -> ProbeFault {
    ProbeFault::WrongAnswer(short(format_args!("no HTTP answer: {why}")))
}

fn broke_off() -> ProbeFault {
    ProbeFault::Broken("the connection was closed before the answer had ended".to_owned())
}

/// The protocol version that the first bytes of a response indicate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum DetectedVersion {
    Http1,
    Http2,
}

/// How the end of a body is determined (RFC 9112, section 6.3).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum BodyFraming {
    Bytes(u64),
    Chunks,
    /// The body ends when the connection closes.
    Connection,
}

impl BodyFraming {
    fn of(head: &Head) -> Result<Self, ProbeFault> {
        if matches!(head.status, 204 | 304) {
            return Ok(Self::Bytes(0));
        }
        if lists(head, TRANSFER_ENCODING, b"chunked") {
            return Ok(Self::Chunks);
        }
        // Use the last of several headers, and the first number of a list such as `2, 2`.
        let Some(length) = head.headers.get_all(CONTENT_LENGTH).iter().next_back() else {
            return Ok(Self::Connection);
        };
        let text = length.as_bytes().strip_prefix(b"+").unwrap_or(length.as_bytes());
        let digits = text.iter().take_while(|byte| byte.is_ascii_digit()).count();
        if digits == 0 {
            let length = String::from_utf8_lossy(length.as_bytes());
            return Err(no_answer(format_args!("its Content-Length is `{length}`")));
        }
        let number = std::str::from_utf8(&text[..digits]).ok().and_then(|text| text.parse().ok());
        // Ignore a length that overflows `u64`.
        Ok(number.map_or(Self::Connection, Self::Bytes))
    }
}

/// A buffered reader for one response.
struct ResponseReader<S> {
    stream: S,
    /// Bytes received but not yet parsed.
    buffer: BytesMut,
    ended: bool,
}

impl<S: AsyncRead + Unpin> ResponseReader<S> {
    /// Reads more bytes into the buffer. Returns `false` at the end of the stream.
    ///
    /// Many servers close a TLS connection without `close_notify`. This counts as a normal end,
    /// because the response's framing shows whether data is missing.
    async fn fill_buffer(&mut self) -> Result<bool, ProbeFault> {
        if !self.ended {
            self.ended = match self.stream.read_buf(&mut self.buffer).await {
                Ok(count) => count == 0,
                Err(error) if error.kind() == std::io::ErrorKind::UnexpectedEof => true,
                Err(error) => return Err(fault::of_socket(&error)),
            };
        }
        Ok(!self.ended)
    }

    /// Returns whether unparsed bytes are available, reading more if the buffer is empty.
    async fn has_more(&mut self) -> Result<bool, ProbeFault> {
        Ok(!self.buffer.is_empty() || self.fill_buffer().await?)
    }

    /// Detects the HTTP version from the first bytes. Fails as soon as they cannot be HTTP, because
    /// a server of another protocol may wait for more input.
    async fn detect_version(&mut self) -> Result<DetectedVersion, ProbeFault> {
        loop {
            let known = self.buffer.len().min(VERSION.len());
            let is_http = self.buffer[..known].eq_ignore_ascii_case(&VERSION[..known]);
            if is_http && known == VERSION.len() {
                return Ok(DetectedVersion::Http1);
            }
            let settings = self.buffer.get(FRAME_LENGTH..).unwrap_or_default();
            let is_http2 = settings.iter().zip(SETTINGS).all(|(one, other)| *one == other);
            if is_http2 && settings.len() >= SETTINGS.len() {
                return Ok(DetectedVersion::Http2);
            }
            if !is_http && !is_http2 {
                let begin = String::from_utf8_lossy(&self.buffer[..self.buffer.len().min(20)]);
                return Err(no_answer(format_args!("it begins with `{begin}`")));
            }
            if !self.fill_buffer().await? {
                return Err(broke_off());
            }
        }
    }

    /// Reads one line without its terminator, or returns `None` if the connection closes first. The
    /// line's length is deducted from the byte budget `room`.
    async fn line(&mut self, room: &mut usize) -> Result<Option<BytesMut>, ProbeFault> {
        let mut seen = 0;
        loop {
            if let Some(end) = self.buffer[seen..].iter().position(|byte| *byte == b'\n') {
                let length = seen + end + 1;
                *room = room.checked_sub(length).ok_or_else(too_long)?;
                let mut line = self.buffer.split_to(length);
                while line.last().is_some_and(|byte| matches!(byte, b'\r' | b'\n')) {
                    line.truncate(line.len() - 1);
                }
                return Ok(Some(line));
            }
            seen = self.buffer.len();
            if seen >= *room {
                return Err(too_long());
            }
            if !self.fill_buffer().await? {
                return Ok(None);
            }
        }
    }

    /// Reads the final response head, skipping interim responses (100 Continue, 103 Early Hints).
    async fn final_head(&mut self) -> Result<Head, ProbeFault> {
        let mut room = limits::HEADER_BYTES;
        loop {
            let line = self.line(&mut room).await?.ok_or_else(broke_off)?;
            let status = status(&line).ok_or_else(|| {
                no_answer(format_args!("it begins with `{}`", String::from_utf8_lossy(&line)))
            })?;
            let headers = self.headers(&mut room).await?;
            if status >= 200 || status == 101 {
                return Ok(Head { status, headers });
            }
        }
    }

    /// Reads header fields up to an empty line or the end of the connection.
    async fn headers(&mut self, room: &mut usize) -> Result<HeaderMap, ProbeFault> {
        let mut headers = HeaderMap::new();
        let mut field = BytesMut::new();
        loop {
            let line = self.line(room).await?.unwrap_or_default();
            if line.first().is_some_and(|byte| matches!(byte, b' ' | b'\t')) {
                // A folded line continues the previous field (RFC 9112, section 5.2).
                field.extend([b" ", line.trim_ascii_start()].concat());
                continue;
            }
            put(&field, &mut headers);
            if line.is_empty() {
                return Ok(headers);
            }
            field = line;
        }
    }

    /// Reads `length` bytes of the body, or stops at the body limit.
    async fn bytes(
        &mut self,
        mut length: u64,
        body: &mut Body,
        keep: bool,
        progress: &mut Progress,
    ) -> Result<(), ProbeFault> {
        while length > 0 && !body.is_cut() {
            if !self.has_more().await? {
                return Err(broke_off());
            }
            let part = usize::try_from(length).unwrap_or(usize::MAX).min(self.buffer.len());
            body.take(&self.buffer.split_to(part), keep, progress);
            length -= part as u64;
        }
        Ok(())
    }

    /// Reads a chunked body (RFC 9112, section 7.1).
    async fn chunks(
        &mut self,
        body: &mut Body,
        keep: bool,
        progress: &mut Progress,
    ) -> Result<(), ProbeFault> {
        while !body.is_cut() {
            let line = self.line(&mut { limits::CHUNK_LINE_BYTES }).await?.ok_or_else(broke_off)?;
            let length = chunk_length(&line).ok_or_else(|| {
                let line = String::from_utf8_lossy(&line);
                no_answer(format_args!("a chunk begins with `{line}`, not with its length"))
            })?;
            if length == 0 {
                // Skip the trailers after the last chunk.
                let mut room = limits::HEADER_BYTES;
                while !self.line(&mut room).await?.ok_or_else(broke_off)?.is_empty() {}
                return Ok(());
            }
            self.bytes(length, body, keep, progress).await?;
            if !body.is_cut() {
                self.ends_chunk().await?;
            }
        }
        Ok(())
    }

    /// Consumes the CRLF or bare LF after a chunk.
    async fn ends_chunk(&mut self) -> Result<(), ProbeFault> {
        for due in *b"\r\n" {
            if !self.has_more().await? {
                return Err(broke_off());
            }
            match self.buffer.first() {
                Some(byte) if *byte == due => self.buffer.advance(1),
                _ if due == b'\r' => {}
                _ => return Err(no_answer("a chunk is longer than it says")),
            }
        }
        Ok(())
    }
}

fn too_long() -> ProbeFault {
    no_answer("its headers, or the line before a chunk, are too long")
}

/// Parses the status code from a status line such as `HTTP/1.1 200 OK`. The reason phrase is
/// optional.
fn status(line: &[u8]) -> Option<u16> {
    let (protocol, rest) = line.split_at_checked(VERSION.len())?;
    let (version, rest) = rest.split_once_at(b' ')?;
    let known = protocol.eq_ignore_ascii_case(VERSION)
        && matches!(version, b"1.0" | b"1.1" | b"2" | b"2.0");
    let code = rest.trim_ascii_start();
    let digits = code.iter().take_while(|byte| byte.is_ascii_digit()).count();
    let number = std::str::from_utf8(&code[..digits]).ok()?.parse().ok()?;
    Some(number).filter(|number| known && digits == 3 && *number >= 100)
}

/// Parses the hexadecimal size of a chunk, ignoring any extensions after it.
fn chunk_length(line: &[u8]) -> Option<u64> {
    let digits = line.iter().take_while(|byte| byte.is_ascii_hexdigit()).count();
    u64::from_str_radix(std::str::from_utf8(&line[..digits]).ok()?, 16).ok()
}

/// Adds a header field to `headers`. Skips a malformed field, and all fields beyond the limit.
fn put(field: &[u8], headers: &mut HeaderMap) {
    let Some((name, value)) = field.split_once_at(b':') else { return };
    let name = HeaderName::from_bytes(name.trim_ascii_end());
    let value = HeaderValue::from_bytes(value.trim_ascii());
    if let (Ok(name), Ok(value)) = (name, value)
        && headers.len() < limits::HEADER_COUNT
    {
        headers.append(name, value);
    }
}

/// Splits bytes as `str::split_once` splits text.
trait SplitOnce {
    fn split_once_at(&self, byte: u8) -> Option<(&[u8], &[u8])>;
}

impl SplitOnce for [u8] {
    fn split_once_at(&self, byte: u8) -> Option<(&[u8], &[u8])> {
        let at = self.iter().position(|one| *one == byte)?;
        Some((&self[..at], &self[at + 1..]))
    }
}
