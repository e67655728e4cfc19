//! Holds a real connection back, with a real firewall.

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, oneshot};

use super::*;

const PATIENCE: Duration = Duration::from_secs(30);

async fn is_silent(client: &TcpStream) -> bool {
    timeout(Duration::from_millis(300), client.peek(&mut [0])).await.is_err()
}

async fn read(client: &mut TcpStream, length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    timeout(PATIENCE, client.read_exact(&mut bytes)).await.unwrap().unwrap();
    bytes
}

fn listed_rules() -> String {
    let mut list = std::process::Command::new("sh");
    let output = list.args(["-c", "iptables -t mangle -S; ip6tables -t mangle -S"]).output();
    String::from_utf8(output.unwrap().stdout).unwrap()
}

async fn bytes_wait(listen: &str, connect: &str) {
    let listener = TcpListener::bind((listen, 0)).await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let mut client = TcpStream::connect((connect, port)).await.unwrap();
    let (mut server, peer) = listener.accept().await.unwrap();
    let ports = Ports { server: port, client: peer.port() };
    let connection = Connection::find(ports, None).await.unwrap();
    let rules = Rules::of(&ServiceName::new("db").unwrap());
    let rule = rules.for_connection(ports, connection.peer);
    // A saved firewall has brought back the rule for an earlier connection.
    rules.for_connection(Ports { client: 1, ..ports }, connection.peer).ensure().await.unwrap();
    rule.ensure().await.unwrap();
    rule.ensure().await.unwrap();
    assert_eq!(listed_rules().matches("NFQUEUE").count(), 1);
    server.write_all(b"row").await.unwrap();
    assert!(is_silent(&client).await, "without an agent, nothing passes");

    let (begun, mut waits) = mpsc::unbounded_channel();
    let task = tokio::spawn(async move {
        let hold = Hold::begin(&connection, port).await.unwrap();
        hold.run(|| {
            let (end, ended) = oneshot::channel::<()>();
            begun.send(end).unwrap();
            async { _ = ended.await }
        })
        .await
    });
    let mut next_wait = async || timeout(PATIENCE, waits.recv()).await.unwrap();

    let first = next_wait().await;
    server.write_all(b"later").await.unwrap();
    let mut other = TcpStream::connect((connect, port)).await.unwrap();
    listener.accept().await.unwrap().0.write_all(b"free").await.unwrap();
    assert_eq!(read(&mut other, 4).await, b"free");
    assert!(is_silent(&client).await);
    drop(first);
    assert_eq!(read(&mut client, 3).await, b"row");

    assert!(is_silent(&client).await, "that wait began before these bytes were written");
    drop(next_wait().await);
    assert_eq!(read(&mut client, 5).await, b"later");

    let many = server.try_write(&vec![7; 8 << 20]).unwrap();
    assert!(many > 500_000, "{many}");
    // A wait also covers the bytes that TCP has not sent, except those of packets that have not been read yet.
    let few_waits = async {
        for _ in 0..5 {
            drop(next_wait().await);
        }
        std::future::pending().await
    };
    tokio::select! {
        _ = read(&mut client, many) => {}
        () = few_waits => {}
    }

    server.write_all(b"last").await.unwrap();
    let _never_ends = next_wait().await;
    task.abort();
    rules.clear().await.unwrap();
    assert_eq!(read(&mut client, 4).await, b"last");
    assert!(!listed_rules().contains("NFQUEUE"));
}

#[tokio::test]
#[ignore = "needs root and iptables"]
async fn bytes_pass_only_after_a_wait_that_began_after_their_write() {
    bytes_wait("127.0.0.1", "127.0.0.1").await;
    bytes_wait("::", "127.0.0.1").await;
    bytes_wait("::1", "::1").await;
}
