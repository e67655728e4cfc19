//! Tests controllers that join and leave while the transport runs.

use biplane_net::identity::member_server_name;

use super::*;

fn peer(name: &str, address: SocketAddr) -> Peer {
    Peer { address: address.into(), server_name: member_server_name(name, "demo") }
}

/// Starts a controller with this id and name, which knows the peers in `others`.
async fn start(ca: &Ca, (id, name): (u64, &str), others: &[(u64, &Peer)]) -> (Node, Peer) {
    let (listener, address) = listen().await;
    let own = peer(name, address);
    let mut settings = settings(ca, id, &own.server_name, &BTreeMap::new());
    let all = others.iter().copied().chain([(id, &own)]);
    settings.peers = all.map(|(id, peer)| (MemberId(id), peer.clone())).collect();
    (Node::start(listener, settings), own)
}

fn without(own: &Peer, id: u64, name: &str, released: bool) -> Roster {
    Roster {
        peers: BTreeMap::from([(MemberId(1), own.clone())]),
        gone: BTreeMap::from([(
            MemberId(id),
            Gone { server_name: member_server_name(name, "demo"), released },
        )]),
        highest_id: MemberId(id),
    }
}

#[tokio::test]
async fn unknown_newer_member_is_reached_at_its_announced_address() {
    let ca = Ca::new();
    let (sleeper, address) = start(&ca, (1, "a"), &[]).await;
    let (mut newer, _) = start(&ca, (7, "d"), &[(1, &address)]).await;
    let answers = || sleeper.transport.peers().get(&MemberId(7)).is_some_and(|link| link.connected);
    until("a link back", answers).await;
    sleeper.transport.send(MemberId(7), Bytes::from_static(b"vote"), Traffic::Normal);
    let frame = Incoming::Frame { from: MemberId(1), frame: Bytes::from_static(b"vote") };
    assert_eq!(newer.next_reachable().await, frame);
}

#[tokio::test]
async fn departed_member_may_connect_until_it_is_ordered_to_stop() {
    let ca = Ca::new();
    let (stays, address) = start(&ca, (1, "a"), &[]).await;
    stays.transport.rosters().set(without(&address, 3, "c", false));
    let (old, _) = start(&ca, (3, "c"), &[(1, &address)]).await;
    old.connected(1).await;
    assert!(!old.transport.shared.replaced.is_cancelled());
    stays.transport.rosters().set(without(&address, 3, "c", true));
    timeout(TEST_TIMEOUT, old.transport.rosters().replaced()).await.expect("it is told");
}

#[tokio::test]
async fn new_member_needs_higher_id_and_controller_name_of_no_departed_member() {
    let ca = Ca::new();
    let (node, address) = start(&ca, (1, "a"), &[]).await;
    node.transport.rosters().set(without(&address, 3, "c", true));
    for (id, name) in [(2, "b"), (4, "c"), (5, "e.observer")] {
        let (other, _) = start(&ca, (id, name), &[(1, &address)]).await;
        let link = other.transport.shared.links.get(MemberId(1)).expect("a link");
        let refused = dial::connect(&link, Lane::Normal, &other.transport.shared).await;
        assert!(matches!(refused, Err(dial::DialError::Refused(_))), "{name}");
    }
    assert_eq!(node.transport.peers(), BTreeMap::new());
}

#[tokio::test]
async fn link_to_old_id_does_not_disturb_successor_at_same_address() {
    let ca = Ca::new();
    let (new, address) = start(&ca, (4, "c"), &[]).await;
    let (node, own) = start(&ca, (1, "a"), &[(3, &address), (4, &address)]).await;
    let peers = BTreeMap::from([(MemberId(1), own), (MemberId(4), address)]);
    new.transport.rosters().set(Roster::of(peers));
    node.connected(4).await;
    let link = node.transport.shared.links.get(MemberId(3)).expect("a link");
    let away = dial::connect(&link, Lane::Normal, &node.transport.shared).await;
    assert!(
        matches!(away, Err(dial::DialError::Unreachable(why)) if why.contains("controller 4 listens"))
    );
    assert_eq!(node.state(4).connects, 1);
}
