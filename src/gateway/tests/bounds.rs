//! Tests the limits of the admin port, each at its value and one beyond.

use super::super::limits::{ADMIN_CONNECTIONS, ADMIN_HEADER_BYTES, ADMIN_TIMEOUT};
use super::*;

const HEALTH: &str = "GET /healthz HTTP/1.1\r\nhost: x\r\n";

/// Sends `bytes` and returns everything received until the connection is closed or reset.
async fn send_and_read(mut stream: TcpStream, bytes: &str) -> String {
    let _ = stream.write_all(bytes.as_bytes()).await;
    let mut answer = Vec::new();
    let _ = in_time(stream.read_to_end(&mut answer)).await;
    String::from_utf8_lossy(&answer).into_owned()
}

async fn started() -> (World, SocketAddr) {
    let world = World::start([closed_port(), closed_port()]).await;
    let admin = world.gateway().admin_address().expect("an admin port");
    (world, admin)
}

#[tokio::test]
async fn admin_connection_over_limit_is_closed() {
    let ask = format!("{HEALTH}\r\n");
    for attempt in 1..=3 {
        let (_world, admin) = started().await;
        let connect = async || in_time(TcpStream::connect(admin)).await.expect("connects");
        let began = Instant::now();
        let mut held = Vec::new();
        for _ in 0..ADMIN_CONNECTIONS {
            held.push(connect().await);
        }
        let beyond = send_and_read(connect().await, &ask).await;
        let last = send_and_read(held.pop().expect("the last one"), &ask).await;
        // If the machine was so slow that the idle connections timed out and freed their slots, try
        // again.
        if began.elapsed() >= ADMIN_TIMEOUT {
            println!("RETRY: filling the admin port: attempt {attempt} took {:?}", began.elapsed());
            continue;
        }
        assert_eq!(beyond, "");
        assert!(last.starts_with("HTTP/1.1 200 "), "{last}");
        let answer = in_time(async {
            loop {
                let answer = send_and_read(connect().await, &ask).await;
                if !answer.is_empty() {
                    break answer;
                }
            }
        })
        .await;
        assert!(answer.starts_with("HTTP/1.1 200 "), "there is room again: {answer}");
        return;
    }
    panic!("the idle connections timed out in every attempt");
}

#[tokio::test]
async fn admin_request_over_size_limit_is_refused() {
    let (_world, admin) = started().await;
    let ask = async |text: &str| {
        let answer =
            send_and_read(in_time(TcpStream::connect(admin)).await.expect("connects"), text).await;
        answer.split(' ').nth(1).map(str::to_owned).unwrap_or_default()
    };
    let head = |bytes: usize| {
        let value = "y".repeat(bytes - HEALTH.len() - "x: \r\n\r\n".len());
        format!("{HEALTH}x: {value}\r\n\r\n")
    };
    assert_eq!(ask(&head(ADMIN_HEADER_BYTES)).await, "200");
    // An unfinished head of the maximum size is refused without waiting for more.
    assert_eq!(ask(&head(ADMIN_HEADER_BYTES + 1)[..ADMIN_HEADER_BYTES]).await, "431");
    // Unread input may make the gateway reset the connection, which can discard its response.
    let whole = ask(&head(ADMIN_HEADER_BYTES + 1)).await;
    assert!(["431", ""].contains(&whole.as_str()), "{whole}");
}
