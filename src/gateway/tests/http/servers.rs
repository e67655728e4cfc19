//! Tests planes that have several servers.

use super::*;

impl World {
    pub(super) async fn add_to_east(&self, servers: &[SocketAddr]) {
        let servers =
            servers.iter().map(|at| Endpoint { host: at.ip().to_string(), port: at.port() });
        let more = [(name(PlaneName::new("east")), servers.collect())];
        self.publish_entry(1, "east", |entry| entry.more_servers = more.into()).await;
    }
}

#[tokio::test]
async fn requests_alternate_between_the_servers_that_accept_connections() {
    let site = Site::start().await;
    let (second, hole) = (Server::start("second", None).await, hole().await);
    site.world.add_to_east(&[closed_port(), hole.address, second.address]).await;
    let mut client = site.world.client().await;
    for _ in 0..20 {
        assert!(client.post().await.starts_with("200 "));
    }
    assert!(site.east.requests() >= 8 && second.requests() >= 8 && site.west.requests() == 0);
    assert_eq!(site.world.requests("east").await["failed"], 0, "the plane has served them all");
    assert!(site.world.get("/routes").await.contains(&hole.address.to_string()));
}

#[tokio::test]
async fn failing_server_is_avoided_until_it_recovers() {
    let site = Site::start().await;
    let second = Server::start("second", None).await;
    site.world.add_to_east(&[second.address]).await;
    let mut client = site.world.client().await;
    site.east.set(Behaviour::Status(500));
    for _ in 0..20 {
        assert_eq!(client.get().await, "200 second");
    }
    assert!((3..6).contains(&site.east.requests()), "{}", site.east.requests());
    second.set(Behaviour::Close);
    assert_eq!(client.get().await, "200 west");
    site.east.set(Behaviour::Status(200));
    assert_eq!(client.get().await, "200 east", "an avoided server comes before the other plane");
}

#[tokio::test]
async fn tcp_connections_use_all_servers_before_the_other_plane() {
    let world = World::start([closed_port(), plane("west").await]).await;
    world.add_to_east(&[plane("e--2").await, plane("e--3").await]).await;
    let mut reached = std::collections::BTreeSet::new();
    for _ in 0..6 {
        reached.insert(world.arrive().await.1);
    }
    assert_eq!(Vec::from_iter(reached), ["e--2", "e--3"]);
}

#[tokio::test]
async fn server_that_keeps_losing_hedges_is_avoided() {
    let site = Site::start_with(|_, it| it.hedge_after = Some(Duration::from_millis(200))).await;
    site.world.add_to_east(&[Server::start("second", None).await.address]).await;
    site.east.set(Behaviour::Hang);
    let mut client = site.world.client().await;
    for _ in 0..6 {
        client.get().await;
    }
    assert_contains(&site.world.get("/routes").await, &[&site.east.address.to_string()]);
}

#[tokio::test]
async fn server_that_answers_no_probe_is_avoided_but_keeps_its_live_connections() {
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.bind(local()).expect("a port");
    let busy = socket.listen(0).expect("listens");
    let address = busy.local_addr().expect("an address");
    let world = World::start([address, plane("west").await]).await;
    world.add_to_east(&[plane("e--2").await]).await;
    let mut client = world.connect().await;
    let (mut served, _) = in_time(busy.accept()).await.expect("a connection");
    let _fills_the_queue = TcpStream::connect(address).await;
    tokio::time::sleep(crate::limits::SUSPECT_SILENCE + 3 * crate::limits::SUSPECT_PROBE_EVERY)
        .await;
    assert_contains(&world.get("/routes").await, &[&address.to_string()]);
    served.write_u8(7).await.expect("sends");
    assert_eq!(in_time(client.read_u8()).await.expect("it is not cut"), 7);
}
