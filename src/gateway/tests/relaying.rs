//! Tests that a `tcp` listener delivers bytes completely and in order, whether they are copied or
//! spliced.

use super::super::limits::PIPES;
use super::*;

/// Returns test data in which no part repeats.
fn data(seed: usize, bytes: usize) -> Vec<u8> {
    let word = |n: usize| u32::try_from(n + (seed << 24)).expect("small").to_le_bytes();
    (0..bytes / 4).flat_map(word).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn more_bulk_transfers_than_pipes_reach_slow_readers_intact() {
    let world = World::start([plane("east").await, plane("west").await]).await;
    let mut transfers = tokio::task::JoinSet::new();
    for seed in 0..PIPES + 4 {
        let (mut stream, _) = world.arrive().await;
        socket2::SockRef::from(&stream).set_recv_buffer_size(64 << 10).expect("an option");
        let sent = data(seed, if seed % 16 == 0 { 12 << 20 } else { 600_000 });
        transfers.spawn(async move {
            let ((mut reading, mut writing), mut back) = (stream.split(), Vec::new());
            let send = async {
                writing.write_all(&sent).await?;
                writing.shutdown().await
            };
            let receive = async {
                tokio::time::sleep(Duration::from_millis(200)).await;
                reading.read_to_end(&mut back).await
            };
            tokio::try_join!(send, receive).expect("both sides end in order");
            assert!(back == sent, "{} of {} bytes, or other ones", back.len(), sent.len());
        });
    }
    tokio::time::timeout(6 * TEST_TIMEOUT, transfers.join_all()).await.expect("in time");
}

#[tokio::test]
async fn urgent_data_does_not_stall_a_spliced_connection() {
    let world = World::start([plane("east").await, plane("west").await]).await;
    let (mut stream, _) = world.arrive().await;
    let sent = data(1, 1 << 20);
    let mut back = vec![0; 1 << 20];
    let (mut reading, mut writing) = stream.split();
    let both = async { tokio::try_join!(writing.write_all(&sent), reading.read_exact(&mut back)) };
    in_time(both).await.expect("an echo");
    socket2::SockRef::from(&stream).send_out_of_band(b"!").expect("sends");
    assert!(echoes(&mut stream).await);
}

/// If the handshake's final ACK waited for the client's first bytes, each connection would take 200
/// ms.
#[tokio::test]
async fn server_that_speaks_first_is_not_delayed() {
    let world = World::start([plane("east").await, plane("west").await]).await;
    let mut fastest = TEST_TIMEOUT;
    for _ in 0..50 {
        let began = Instant::now();
        world.arrive().await;
        fastest = fastest.min(began.elapsed());
    }
    assert!(fastest < Duration::from_millis(150), "{fastest:?}");
}
