//! Tests of the client's response size limits, hedged requests and detection of controllers from
//! before a restore. A hedged request also goes to the next controller if the first is slow.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use super::super::limits::ANSWER_BYTES;
use super::connection::HEADER_BYTES;
use super::{ApiClient, ApiError, ClientTimes};

/// Starts a fake controller that responds to one request with `head` and `body` bytes, and then
/// stays silent.
async fn answering(head: impl Into<Vec<u8>>, mut body: usize) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let head = head.into();
    tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut asked = Vec::new();
        while !asked.ends_with(b"\r\n\r\n") {
            asked.push(stream.read_u8().await.unwrap());
        }
        let piece = [b'x'; 64 * 1024];
        let mut sent = stream.write_all(&head).await;
        while body > 0 && sent.is_ok() {
            let next = body.min(piece.len());
            sent = stream.write_all(&piece[..next]).await;
            body -= next;
        }
        // Wait until the client disconnects.
        let _ = stream.read(&mut [0]).await;
    });
    address
}

/// Fetches `/metrics` from `controller` with a generous timeout.
async fn fetch_metrics(controller: SocketAddr) -> Result<String, ApiError> {
    let times = ClientTimes { answer: Duration::from_secs(20), ..ClientTimes::default() };
    let client = ApiClient::new(vec![controller], None, String::new()).with_times(times);
    client.get_text("/metrics").await
}

#[tokio::test]
async fn response_body_size_limit_is_exact() {
    let announced = |length: usize| format!("HTTP/1.1 200 OK\r\ncontent-length: {length}\r\n\r\n");
    let whole =
        fetch_metrics(answering(announced(ANSWER_BYTES), ANSWER_BYTES).await).await.unwrap();
    assert_eq!(whole.len(), ANSWER_BYTES);
    // A response with a `content-length` is rejected before its body arrives; one without, once it
    // is too long.
    let silent = "HTTP/1.1 200 OK\r\n\r\n".to_owned();
    for (head, body) in [(announced(ANSWER_BYTES + 1), 0), (silent, ANSWER_BYTES + 1)] {
        let refused = fetch_metrics(answering(head, body).await).await;
        let Err(ApiError::BadAnswer { why, .. }) = refused else { panic!("{refused:?}") };
        assert_eq!(why, "it is longer than 63963136 bytes");
    }
}

#[tokio::test]
async fn response_head_size_limit_is_exact() {
    let front = "HTTP/1.1 200 OK\r\ncontent-length: 3\r\nx: ";
    let value = "y".repeat(HEADER_BYTES - front.len() - "\r\n\r\n".len());
    let whole = format!("{front}{value}\r\n\r\n");
    assert_eq!(fetch_metrics(answering(whole, 3).await).await.unwrap(), "xxx");
    // One byte over the limit; 50% over it; and a head that reaches the limit without ending.
    let half = "y".repeat(HEADER_BYTES / 2);
    for longer in [
        format!("{front}{value}y\r\n\r\n"),
        format!("{front}{value}{half}\r\n\r\n"),
        format!("{front}{value}yyyy"),
    ] {
        let refused = fetch_metrics(answering(longer, 3).await).await;
        let why = refused.expect_err("too long").to_string();
        assert!(why.contains("message head is too large"), "{why}");
    }
}

/// Starts a fake controller that responds to each request with `number`, after a delay.
async fn slow(after: Duration, number: u32) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            tokio::spawn(async move {
                let mut asked = [0; 1024];
                let _ = stream.read(&mut asked).await;
                tokio::time::sleep(after).await;
                let answer = format!("HTTP/1.1 200 OK\r\ncontent-length: 1\r\n\r\n{number}");
                let _ = stream.write_all(answer.as_bytes()).await;
            });
        }
    });
    address
}

#[tokio::test]
async fn hedged_request_uses_whichever_controller_responds_first() {
    let ms = Duration::from_millis;
    let ask = async |controllers: Vec<SocketAddr>| -> u32 {
        let client = ApiClient::new(controllers, None, String::new());
        client.put_json_for("/v1/x", &(), ms(50)).await.expect("somebody answers")
    };
    let silent = Duration::from_secs(3600);
    let late = ms(300);
    let quick = Duration::ZERO;
    assert_eq!(ask(vec![slow(silent, 1).await, slow(quick, 2).await]).await, 2);
    assert_eq!(ask(vec![slow(late, 1).await, slow(silent, 2).await]).await, 1);
}

#[tokio::test]
async fn pre_restore_controller_is_skipped_by_requests_and_watches() {
    use biplane_model::{Epoch, first_index_of};

    use super::{EventUpdate, EventWatch, NewestLog, WatchEvent};

    let at = |index: u64, length: usize| {
        let head = format!(
            "HTTP/1.1 200 OK\r\nbiplane-applied: {index}\r\ncontent-length: {length}\r\n\r\n"
        );
        answering(head, length)
    };
    let newest = NewestLog::default();
    let client = |all: Vec<SocketAddr>| ApiClient::new(all, None, String::new()).sharing(&newest);
    assert_eq!(client(vec![at(900, 1).await]).get_bytes("/").await.unwrap().len(), 1);
    newest.remember([Epoch { generation: 2, counter: 1 }]);
    let both = client(vec![at(900, 1).await, at(first_index_of(2), 2).await]);
    assert_eq!(both.get_bytes("/").await.unwrap().len(), 2);
    let mut watch = std::sync::Arc::new(client(vec![at(900, 0).await])).watch();
    let Some(WatchEvent::Lost { why, .. }) = watch.next().await else { panic!("it is followed") };
    assert!(why.contains("from before a restore"), "{why}");
    let mut events = EventWatch::new(client(vec![at(900, 0).await]).into(), None);
    let EventUpdate::Lost { why, .. } = events.next().await else { panic!("it is followed") };
    assert!(why.contains("from before a restore"), "{why}");
}

#[tokio::test]
async fn command_goes_once_to_a_controller_that_answered_and_never_to_a_silent_one() {
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let serving = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addresses = vec![silent.local_addr().unwrap(), serving.local_addr().unwrap()];
    let (sender, requests) = std::sync::mpsc::channel();
    tokio::spawn(async move {
        loop {
            let (mut stream, _) = serving.accept().await.unwrap();
            let mut asked = Vec::new();
            while !asked.ends_with(b"\r\n\r\n") {
                asked.push(stream.read_u8().await.unwrap());
            }
            sender.send(asked.starts_with(b"POST")).unwrap();
            stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").await.unwrap();
            let _ = stream.read_to_end(&mut asked).await;
        }
    });
    let client = ApiClient::new(addresses, None, String::new()).comparing();
    // Sent to the silent controller, a command without a key would end with an unknown outcome.
    client.post_json::<_, ()>("/v1/freeze", &(), None).await.unwrap();
    assert_eq!(requests.try_iter().filter(|is_command| *is_command).count(), 1);
}
