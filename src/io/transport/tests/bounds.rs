//! Tests the frame size limits and the bulk queue limit, each at its value and one beyond.

use super::super::link::{BulkWork, Link};
use super::*;

fn link() -> Link {
    let address = Address::Socket((Ipv4Addr::LOCALHOST, 1).into());
    Link::new(MemberId(2), Peer { address, server_name: name_of(2) }, Lane::Normal)
}

/// Returns the lengths of the next `count` bulk frames, with `None` for a rejected one.
async fn work(link: &Link, count: usize) -> Vec<Option<usize>> {
    let mut lengths = Vec::new();
    for _ in 0..count {
        let next = timeout(TEST_TIMEOUT, link.next_bulk()).await.expect("each frame is answered");
        lengths.push(match next {
            BulkWork::Frame(frame) => Some(frame.len()),
            BulkWork::Rejected => None,
        });
    }
    lengths
}

#[tokio::test]
async fn bulk_frame_over_size_limit_is_not_sent() {
    // These zero pages are never touched, so they use no memory.
    let zeros = Bytes::from(vec![0; MAX_BULK_FRAME + 1]);
    let link = link();
    link.send_bulk(zeros.slice(..MAX_BULK_FRAME));
    link.send_bulk(zeros);
    assert_eq!(work(&link, 2).await, [Some(MAX_BULK_FRAME), None]);
}

#[tokio::test]
async fn bulk_frame_beyond_queue_limit_is_rejected() {
    let link = link();
    for _ in 0..=BULK_QUEUE_FRAMES {
        link.send_bulk(Bytes::from_static(b"snapshot"));
    }
    let mut due = vec![Some(8); BULK_QUEUE_FRAMES];
    due.push(None);
    assert_eq!(work(&link, BULK_QUEUE_FRAMES + 1).await, due);
}

#[tokio::test]
async fn announcing_bulk_frame_over_limit_ends_connection() {
    let ca = Ca::new();
    let (listener, address) = listen().await;
    let (closed, nowhere) = listen().await;
    drop(closed);
    let peers = [(MemberId(1), address), (MemberId(2), nowhere)].into();
    let node = Node::start(listener, settings(&ca, 1, &name_of(1), &peers));
    let hello = Hello::new("demo".to_owned(), MemberId(2), Lane::Bulk);
    for length in [MAX_BULK_FRAME, MAX_BULK_FRAME + 1] {
        let mut rogue = rogue(&ca, &peers).await;
        write_frame(&mut rogue, &encode(&hello)).await.unwrap();
        rogue.write_all(&u32::try_from(length).unwrap().to_be_bytes()).await.unwrap();
        rogue.shutdown().await.unwrap();
        let mut answer = Vec::new();
        let _ = timeout(TEST_TIMEOUT, rogue.read_to_end(&mut answer)).await.expect("closed");
    }
    let refusals = &node.transport.shared.refusals;
    let announced = || -> Vec<String> {
        refusals.reasons().into_iter().filter(|why| why.contains("announced")).collect()
    };
    until("the refusal", || !announced().is_empty()).await;
    let due = "a frame of 268435457 bytes was announced, at most 268435456 are allowed";
    assert!(announced().len() == 1 && announced()[0].contains(due), "{:?}", announced());
}

#[tokio::test]
async fn oversized_observer_frame_is_neither_sent_nor_accepted() {
    let (mut node, visits, _incoming) =
        member_and_observer("probe-1", Arc::new(AtomicBool::new(true))).await;
    let longest = Bytes::from(vec![7; MAX_OBSERVER_FRAME]);
    // Frames are dropped until the observer is connected, so keep sending.
    let received = loop {
        visits.send(MemberId(1), longest.clone());
        if let Ok(Some(received)) = timeout(Duration::from_millis(200), node.incoming.recv()).await
        {
            break received;
        }
    };
    assert!(received == Incoming::Frame { from: MemberId(101), frame: longest });
    // A longer frame would end the connection. The sender drops it, and the next frame arrives.
    let refusals = &node.transport.shared.refusals;
    let longer = Bytes::from(vec![7; MAX_OBSERVER_FRAME + 1]);
    let lost = || visits.shared.links.get(MemberId(1)).expect("a link").state().dropped_frames;
    let before = lost();
    visits.send(MemberId(1), longer.clone());
    visits.send(MemberId(1), Bytes::from_static(b"next"));
    let next = timeout(TEST_TIMEOUT, node.incoming.recv()).await.expect("in time");
    let frame = Bytes::from_static(b"next");
    assert!(next == Some(Incoming::Frame { from: MemberId(101), frame }));
    assert_eq!(lost() - before, 1);
    assert_eq!(refusals.reasons(), Vec::<String>::new());
    // A peer that sends the oversized frame anyway is refused.
    let rogue =
        Link::new(MemberId(1), visits.shared.settings.peers[&MemberId(1)].clone(), Lane::Normal);
    visits.stop().await;
    let connection = dial::connect(&rogue, Lane::Observer, &visits.shared).await;
    let mut connection = connection.expect("the observer is known");
    write_frame(&mut connection, &longer).await.unwrap_or_default();
    let due = "a frame of 4194305 bytes was announced, at most 4194304 are allowed";
    until("the refusal", || refusals.reasons().iter().any(|why| why.contains(due))).await;
}
