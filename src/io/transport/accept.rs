//! Accepts connections from controllers and observers, authenticates them and receives their
//! frames.

use std::sync::Arc;
use std::time::Instant;

use biplane_model::MemberId;
use rustls::pki_types::CertificateDer;
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use super::bulk::RECEIVED;
use super::dial::tune;
use super::door::{Admission, HandshakeSlot, Origin, PeerSlot};
use super::frame::{FrameError, read_frame, write_frame};
use super::hello::{Greeting, Hello, HelloReply, Lane, Mismatch, Postscript, Run, decode, encode};
use super::limits::{ACCEPT_PAUSE, HANDSHAKE_TIMEOUT, MAX_BULK_FRAME, MAX_HELLO, MAX_NORMAL_FRAME};
use super::roster::{self, RosterStatus};
use super::{Incoming, PeerCredentials, TransportState, outlet};

/// The refusal logged when too many connections are unauthenticated.
const TOO_MANY_UNAUTHENTICATED: &str = "too many connections have not sent a hello";
/// The refusal logged when two processes appear to use one controller id.
const TWO_PROCESSES: &str = "its connections keep replacing each other: do two processes run on copies of one data directory? Stop the wrong one";
/// The refusal logged when a reload removes the authority of a connected peer.
const DISTRUSTED: &str = "ca.crt no longer has the authority of its certificate: give it a new one with `biplane certificate renew`";

/// Accepts connections until the transport stops.
pub(super) async fn run(listener: TcpListener, shared: Arc<TransportState>) {
    let door = Admission::default();
    loop {
        let accepted = tokio::select! {
            () = shared.stop.cancelled() => return,
            accepted = listener.accept() => accepted,
        };
        match accepted {
            Ok((socket, from)) => {
                // A listener on `[::]` sees IPv4 peers in their mapped form.
                let from = from.ip().to_canonical();
                // A controller that is configured by host name may connect from any address.
                let links = shared.links.all();
                let mut peers = links.values().map(|link| link.peer.address.socket());
                let known = peers.any(|address| address.is_none_or(|address| address.ip() == from));
                let Some((stranger, shed)) = HandshakeSlot::admit(&door, from, known) else {
                    shared.refusals.refused(&from.to_string(), TOO_MANY_UNAUTHENTICATED);
                    continue;
                };
                if shed {
                    shared.refusals.refused(&from.to_string(), TOO_MANY_UNAUTHENTICATED);
                }
                let shared = Arc::clone(&shared);
                let door = door.clone();
                let stop = shared.stop.clone();
                shared.tasks.clone().spawn(async move {
                    tokio::select! {
                        () = stop.cancelled() => {}
                        () = receive(socket, stranger, door, &shared) => {}
                    }
                });
            }
            Err(error) => {
                shared.refusals.refused("the operating system", &format!("accept: {error}"));
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

/// Serves one accepted connection: the handshake, then its frames.
async fn receive(
    socket: TcpStream,
    stranger: HandshakeSlot,
    door: Admission,
    shared: &Arc<TransportState>,
) {
    let address = stranger.from;
    let mut reloads = shared.settings.tls.changes();
    let greeted = tokio::select! {
        () = stranger.shed.cancelled() => return,
        greeted = timeout(HANDSHAKE_TIMEOUT, greet(socket, shared)) => greeted,
    };
    let AcceptedPeer { connection, member, lane, chain, postscript, run } = match greeted {
        Ok(Ok(guest)) => guest,
        Ok(Err(RefusedHandshake { why, .. })) if why.is_empty() => return,
        Ok(Err(RefusedHandshake { who, why })) => {
            let who = who.map_or_else(|| address.to_string(), |id| format!("controller {id}"));
            return shared.refusals.refused(&who, &why);
        }
        Err(_) => {
            return shared.refusals.refused(&address.to_string(), "it did not identify itself");
        }
    };
    let observes = lane == Lane::Observer;
    let who = format!("{} {member}", if observes { "observer" } else { "member" });
    let origin = Origin { address, run };
    let (seat, rival) = PeerSlot::take(&door, (member, lane), origin, Instant::now());
    drop(stranger);
    if let Some(rival) = rival {
        shared.clones.note(member, [rival.address, address]);
        shared.refusals.refused(&who, TWO_PROCESSES);
    }
    if let Some(link) = shared.links.get(member) {
        link.peer_seen();
    }
    let shown = Arc::new(PeerCredentials { chain, trusts: postscript.map(|sent| sent.trusts) });
    if lane != Lane::Bulk {
        shared.guests.enter(member, &shown);
    }
    let distrusted = async { while reloads.next().await.trust.signer(&shown.chain).is_some() {} };
    // Disconnect a peer that has left the cluster. It gets the `Replaced` reply when it reconnects.
    let mut roster = shared.links.roster();
    let released = async { drop(roster.wait_for(|roster| roster.is_released(member)).await) };
    let ended = tokio::select! {
        () = released => return,
        () = distrusted => return shared.refusals.refused(&who, DISTRUSTED),
        () = seat.replaced.cancelled() => {
            tracing::debug!(%member, ?lane, "a newer connection replaced this one");
            return;
        }
        ended = serve_lane(connection, member, lane, shared) => ended,
    };
    match ended {
        Some(error @ FrameError::TooLong { .. }) => {
            shared.refusals.refused(&who, &error.to_string());
        }
        Some(error) => tracing::debug!(%member, ?lane, "a connection ended: {error}"),
        None => {}
    }
}

async fn serve_lane(
    connection: TlsStream<TcpStream>,
    from: MemberId,
    lane: Lane,
    shared: &TransportState,
) -> Option<FrameError> {
    match lane {
        Lane::Normal | Lane::Bulk => listen(connection, from, lane, shared).await,
        Lane::Observer => outlet::serve(connection, from, shared).await,
    }
}

/// A refused handshake. It is not logged if `why` is empty.
struct RefusedHandshake {
    who: Option<MemberId>,
    why: String,
}

impl RefusedHandshake {
    const QUIETLY: Self = Self { who: None, why: String::new() };
}

/// An authenticated incoming connection.
struct AcceptedPeer {
    connection: TlsStream<TcpStream>,
    member: MemberId,
    lane: Lane,
    chain: Vec<CertificateDer<'static>>,
    postscript: Option<Postscript>,
    run: Option<Run>,
}

async fn greet(
    socket: TcpStream,
    shared: &Arc<TransportState>,
) -> Result<AcceptedPeer, RefusedHandshake> {
    let settings = &shared.settings;
    // Log only fixed texts for an unauthenticated peer, so that it cannot control the log's
    // content.
    let nobody = |why: &str| RefusedHandshake { who: None, why: why.to_owned() };
    tune(&socket).map_err(|_| RefusedHandshake::QUIETLY)?;
    let from = socket.peer_addr().map_err(|_| RefusedHandshake::QUIETLY)?.ip().to_canonical();
    // Observers test reachability by connecting and closing at once, so do not log that.
    if !matches!(socket.peek(&mut [0]).await, Ok(1)) {
        return Err(RefusedHandshake::QUIETLY);
    }
    let acceptor = TlsAcceptor::from(settings.tls.get().server);
    let mut connection = acceptor.accept(socket).await.map_err(|_| {
        nobody("TLS failed: it shows no certificate of this cluster's CA, or speaks something else")
    })?;
    let chain = connection.get_ref().1.peer_certificates().unwrap_or_default().to_vec();
    let shown = (settings.identify)(&chain);
    let hello = read_frame(&mut connection, MAX_HELLO).await.map_err(|_| RefusedHandshake {
        who: shown,
        why: "it closed before its hello was complete".to_owned(),
    })?;
    let lineage = shared.lineages.of_hello(&hello, from, settings);
    let (member, lane) = match lineage.and_then(|()| admit(&hello, shown, &chain, shared)) {
        Ok(admitted) => admitted,
        Err(mismatch) => {
            let (answer, why) = match mismatch {
                // This is normal while a controller is replaced at the same address, so do not log
                // it.
                Mismatch::Elsewhere { here, .. } => (HelloReply::Elsewhere(here), String::new()),
                Mismatch::Replaced => (HelloReply::Replaced, String::new()),
                _ => (HelloReply::Refused(mismatch.to_string()), mismatch.to_string()),
            };
            let answer = if matches!(mismatch, Mismatch::BeforeRestore(..)) {
                encode(&(answer, settings.lineage.0))
            } else {
                encode(&answer)
            };
            // Sending the reason is best effort.
            let _ = write_frame(&mut connection, &answer).await;
            let _ = connection.shutdown().await;
            // Only another controller may make this controller stop. Clients and observers have
            // certificates from the same authority.
            if shared.links.roster().borrow().names(&chain) {
                super::lineage::yield_to_restore(&mismatch, shared);
            }
            return Err(RefusedHandshake { who: shown, why });
        }
    };
    let welcome = HelloReply::Welcome(Hello::new(settings.cluster.clone(), settings.me, lane));
    write_frame(&mut connection, &encode(&(welcome, settings.lineage.0))).await.map_err(|_| {
        RefusedHandshake { who: shown, why: "it closed during the hello".to_owned() }
    })?;
    let postscript = decode::<(Hello, Postscript)>(&hello).ok().map(|(_, postscript)| postscript);
    let run = Run::of(&hello, lane);
    Ok(AcceptedPeer { connection, member, lane, chain, postscript, run })
}

fn admit(
    hello: &[u8],
    shown: Option<MemberId>,
    chain: &[CertificateDer<'static>],
    shared: &Arc<TransportState>,
) -> Result<(MemberId, Lane), Mismatch> {
    let greeting = decode::<(Hello, Postscript, u128, Greeting)>(hello).ok().map(|(.., it)| it);
    let hello: Hello = decode(hello)?;
    if hello.lane == Lane::Observer {
        let shown = (shared.settings.observers)(chain).ok_or(Mismatch::NoObserver)?;
        hello.accept(&shared.settings.cluster, shown)?;
        return Ok((shown, hello.lane));
    }
    let claimed = hello.member;
    let here = shared.settings.me;
    let cluster = &shared.settings.cluster;
    let standing =
        shared.links.roster().borrow().standing(claimed, chain, greeting.as_ref(), cluster);
    if standing == RosterStatus::Unknown || claimed == here {
        let shown = shown.ok_or(Mismatch::Stranger)?;
        if shown == here {
            return Err(Mismatch::Myself(shown));
        }
        hello.accept(cluster, shown)?;
        return Err(Mismatch::Stranger);
    }
    hello.accept(cluster, claimed)?;
    match (standing, greeting) {
        (RosterStatus::Released, Some(_)) => return Err(Mismatch::Replaced),
        (RosterStatus::Released, None) => return Err(Mismatch::Stranger),
        (_, Some(Greeting { to: wanted, .. })) if wanted != here => {
            return Err(Mismatch::Elsewhere { wanted, here });
        }
        (RosterStatus::Newer(peer), _) => roster::adjust(shared, Some((claimed, peer))),
        (RosterStatus::Known | RosterStatus::Unknown, _) => {}
    }
    Ok((claimed, hello.lane))
}

/// Forwards each received frame until an error occurs. Returns `None` if the `incoming` channel is
/// closed.
async fn listen(
    mut connection: TlsStream<TcpStream>,
    from: MemberId,
    lane: Lane,
    shared: &TransportState,
) -> Option<FrameError> {
    let max = match lane {
        Lane::Normal | Lane::Observer => MAX_NORMAL_FRAME,
        Lane::Bulk => MAX_BULK_FRAME,
    };
    loop {
        let frame = match read_frame(&mut connection, max).await {
            Ok(frame) => frame,
            Err(error) => return Some(error),
        };
        if let Some(link) = shared.links.get(from) {
            link.received(frame.len());
        }
        // Waiting here applies TCP backpressure to the sender, whose queue then drops its oldest
        // frames.
        shared.incoming.send(Incoming::Frame { from, frame }).await.ok()?;
        if lane == Lane::Bulk {
            if let Err(error) = connection.write_u8(RECEIVED).await {
                return Some(error.into());
            }
            if let Err(error) = connection.flush().await {
                return Some(error.into());
            }
        }
    }
}
