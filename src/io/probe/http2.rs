//! Sends one GET request over HTTP/2 (RFC 9113).

use biplane_model::ProbeFault;
use bytes::Bytes;
use h2::client;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::Instant;

use super::fault;
use super::http::{Body, GetRequest, Head};
use super::limits;
use super::progress::{Progress, Stage};

/// Sends a request and reads the response. If `judge_head` rejects the head, the body is not read.
/// The connection is driven by this future, not by a task, so dropping the future closes the
/// socket.
pub(super) async fn fetch<S>(
    stream: S,
    question: GetRequest<'_>,
    judge_head: impl FnOnce(&Head) -> Result<(), ProbeFault>,
    keep: bool,
    progress: &mut Progress,
) -> Result<Body, ProbeFault>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let request = question.request(())?;
    let asked = Instant::now();
    let (sender, connection) = client::Builder::new()
        .enable_push(false)
        .max_header_list_size(limits::HTTP2_HEADER_BYTES)
        .initial_window_size(limits::HTTP2_WINDOW)
        .initial_connection_window_size(limits::HTTP2_WINDOW)
        .handshake::<_, Bytes>(stream)
        .await
        .map_err(|error| fault::of_http2(&error))?;
    let exchange = async {
        let mut sender = sender.ready().await.map_err(|error| fault::of_http2(&error))?;
        let sent = sender.send_request(request, true);
        let (answer, _) = sent.map_err(|error| fault::of_http2(&error))?;
        let answer = answer.await.map_err(|error| fault::of_http2(&error))?;
        progress.timings.first_byte = asked.elapsed();
        let (head, mut body) = answer.into_parts();
        let head = Head { status: head.status.as_u16(), headers: head.headers };
        judge_head(&head)?;
        progress.stage = Stage::Answered { status: head.status, bytes: 0 };
        let mut read = Body::default();
        while !read.is_cut() {
            let Some(data) = body.data().await else { break };
            let data = data.map_err(|error| fault::of_http2(&error))?;
            read.take(&data, keep, progress);
            // Fails only if more is released than was received.
            let _ = body.flow_control().release_capacity(data.len());
        }
        Ok(read)
    };
    tokio::pin!(exchange, connection);
    let mut closed = false;
    loop {
        tokio::select! {
            biased;
            outcome = &mut exchange => return outcome,
            // A connection error also fails the exchange, which reports it.
            _ = &mut connection, if !closed => closed = true,
        }
    }
}
