//! The side that listens: a standby takes copies, and a source takes back files that were set aside.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use biplane_model::Address;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use super::record::Point;
use super::rsync::{Mode, Receiver};
use super::tree::{Nanos, Shared, Tree};
use super::wire::{self, CONNECT, Hello, Key, Purpose, Reply, Stream};
use super::{Files, SETS_MAX, Writes, blocking};
use crate::engine::EngineError;

/// Maximum number of open connections. Further ones are closed at once.
const CONNECTIONS: usize = 256;
const LISTEN_RETRY: Duration = Duration::from_secs(1);

/// Listens at the store's address, or on all addresses if NAT or a name leads there.
async fn listen(own: &Address) -> io::Result<TcpListener> {
    let port = own.endpoint().port;
    if let Address::Socket(address) = own {
        match TcpListener::bind(address).await {
            Err(error) if error.kind() == io::ErrorKind::AddrNotAvailable => {}
            bound => return bound,
        }
    }
    TcpListener::bind(
        [SocketAddr::from((Ipv6Addr::UNSPECIFIED, port)), (Ipv4Addr::UNSPECIFIED, port).into()]
            .as_slice(),
    )
    .await
}

impl Files {
    /// Runs until the future is dropped.
    pub(super) async fn keep_listening(self: &Arc<Self>) {
        let (mut changes, mut connections) = (self.entry.subscribe(), JoinSet::new());
        loop {
            let Ok(Some(own)) = changes
                .wait_for(Option::is_some)
                .await
                .map(|it| it.as_ref().map(|it| it.own.clone()))
            else {
                return;
            };
            let listener = listen(&own).await;
            self.live(|it| {
                it.cannot_listen = listener
                    .as_ref()
                    .err()
                    .map(|error| format!("the agent cannot listen at {own}: {error}"))
            });
            let Ok(listener) = listener else {
                sleep(LISTEN_RETRY).await;
                continue;
            };
            loop {
                let accepted = tokio::select! {
                    accepted = listener.accept() => accepted,
                    () = async { drop(changes.wait_for(|it| it.as_ref().is_none_or(|it| it.own != own)).await) } => break,
                };
                while connections.try_join_next().is_some() {}
                match accepted {
                    Ok((stream, _)) if connections.len() < CONNECTIONS => {
                        drop(connections.spawn(Arc::clone(self).serve(stream)))
                    }
                    Ok(_) => {}
                    Err(_) => sleep(LISTEN_RETRY).await,
                }
            }
        }
    }

    /// An error of the connection is the sender's to report. Health checks also connect, and say nothing.
    async fn serve(self: Arc<Self>, stream: TcpStream) -> io::Result<()> {
        let greeting = async {
            if stream.peek(&mut [0]).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            let mut stream =
                Key::read(&self.settings.key).map_err(io::Error::other)?.accept(stream).await?;
            io::Result::Ok((wire::receive::<Hello>(&mut stream).await?, stream))
        };
        let (Hello { paths, path, purpose, features }, mut stream) =
            timeout(CONNECT, greeting).await??;
        let place = self
            .trees
            .iter()
            .position(|it| it.name == path)
            .filter(|_| paths == self.settings.names());
        let reply = match (place, purpose, features) {
            (None, ..) => Err(format!(
                "the other host has the `paths` {}: write the same in both files",
                self.settings.names().join(", ")
            )),
            (Some(place), Purpose::Copy { point, parent, is_empty }, Some(features)) => {
                let incoming = Incoming { place, point, parent, is_empty, features };
                self.receive_copy(&mut stream, incoming).await?
            }
            (Some(place), Purpose::Restore, Some(features)) => {
                self.receive_restored(&mut stream, place, &features).await?
            }
            (Some(_), ..) => Ok(()),
        };
        wire::send(&mut stream, &reply).await
    }

    async fn receive_restored(
        &self,
        stream: &mut Stream,
        place: usize,
        features: &str,
    ) -> io::Result<Reply> {
        let mut interruptions = self.slots[place].interruptions.subscribe();
        let _slot = self.slots[place].shared.lock().await;
        if self.live(|it| it.writes) != Writes::Open
            || self.record().is_none_or(|it| it.source.is_none())
        {
            return Ok(Err("that host does not run the application now: try again when `biplane status` shows no switchover".to_owned()));
        }
        let tree = self.trees[place].clone();
        let received =
            receive(stream, &tree, Mode::AddMissing, features, &mut interruptions).await?;
        // The sender has deleted its own copies.
        blocking(move || tree.sync()).await?;
        Ok(received)
    }

    async fn receive_copy(
        self: &Arc<Self>,
        stream: &mut Stream,
        incoming: Incoming,
    ) -> io::Result<Reply> {
        let (tree, slot) = (self.trees[incoming.place].clone(), &self.slots[incoming.place]);
        // The sender makes one copy at a time, so it has given up any that still runs here.
        slot.interruptions.send_replace(());
        let mut interruptions = slot.interruptions.subscribe();
        let mut known = slot.shared.lock().await;
        // `known` stays empty if this fails or is interrupted, so the next copy surveys the
        // directory.
        let mut shared = match self.admit(&incoming, known.take()).await {
            Ok(shared) => shared,
            Err(error) => return Ok(Err(error.0)),
        };
        let is_partly_known = shared.has_own;
        self.live(|it| it.last_copy = Some(Instant::now()));
        let received =
            receive(stream, &tree, Mode::Mirror, &incoming.features, &mut interruptions).await;
        let is_complete = matches!(received, Ok(Ok(())));
        // Also after a broken transfer: rsync may have displaced files that only this host had.
        let settle = blocking(move || {
            let settled = tree.settle(&mut shared)?;
            if is_complete && (settled.has_changed || is_partly_known) {
                tree.sync()?;
            }
            Ok((settled, shared, tree.is_empty()?))
        });
        let name = self.trees[incoming.place].name.clone();
        let (settled, shared, is_empty) = match settle.await {
            Ok(settled) => settled,
            Err(error) => return Ok(Err(format!("on the standby, {name}: {error}"))),
        };
        if settled.set_aside > 0 {
            tracing::warn!(
                path = name,
                "{} file(s) that only this host had are set aside: `biplane files list /etc/biplane/agent.toml` shows them",
                settled.set_aside
            );
        }
        // An empty source may have lost its files rather than deleted them.
        let is_in_doubt = incoming.is_empty && !is_empty;
        self.live(|it| {
            if is_in_doubt { it.emptied.insert(name.clone()) } else { it.emptied.remove(&name) }
        });
        // After a complete copy, the next survey also knows the files that were equal from the start.
        *known = Some(shared).filter(|_| !(is_in_doubt || (is_complete && is_partly_known)));
        let Incoming { point, .. } = incoming;
        let recorded = self.change_record(move |files, record| {
            let is_rejoining = record.complete(&files.settings.names()).is_none();
            if let Some(path) = record
                .paths
                .get_mut(&name)
                .filter(|_| is_complete && record.history == point.history)
            {
                (path.copy, path.shared_until) =
                    (Some(point.copy), if is_in_doubt { Nanos::default() } else { Nanos::now() });
            }
            if is_rejoining {
                files.count_fork(record, settled.set_aside);
            }
            Ok(())
        });
        let recorded = recorded.await.map_err(|error| error.0);
        Ok(received?.and(recorded))
    }

    /// Checks that this host may take a copy, and prepares its directory. Returns what the copy may displace.
    async fn admit(
        self: &Arc<Self>,
        incoming: &Incoming,
        mut known: Option<Shared>,
    ) -> Result<Shared, EngineError> {
        let refuse = |why: &str| Err(EngineError(why.to_owned()));
        let (tree, record) =
            (self.trees[incoming.place].clone(), self.record().unwrap_or_default());
        let is_fresh = record.history.is_empty();
        let is_standby = self.live(|it| it.is_following && (is_fresh || it.writes != Writes::Open));
        if !is_standby || self.entry.borrow().as_ref().is_none_or(|it| it.is_active) {
            return refuse("the other plane's agent is not the standby now");
        }
        let is_new_history = record.history != incoming.point.history;
        if is_new_history && self.waits_for_permission(&record).await? {
            return refuse(
                "the other host has files of its own, and waits for `biplane database rejoin`",
            );
        }
        let (Incoming { point, parent, .. }, own) = (incoming.clone(), tree.clone());
        let shared_until = self.change_record(move |files, record| {
            if record.history != point.history {
                record.follow(&point.history, parent.as_ref());
                files.live(|it| it.set_aside_in_rejoin = 0);
            }
            std::fs::create_dir_all(&own.root)
                .map_err(|error| EngineError(format!("cannot create {}: {error}", own.name)))?;
            files
                .check_marker(&own, record)
                .map_err(|why| EngineError(format!("on the standby, {why}")))?;
            Ok(record.paths.get(&own.name).map(|it| (it.copy, it.shared_until)).unwrap_or_default())
        });
        let (last_copy, shared_until) = shared_until.await?;
        known.take_if(|_| last_copy.is_none());
        let name = tree.name.clone();
        let prepared = blocking(move || {
            if tree.set_aside()?.len() >= SETS_MAX {
                return Err(io::Error::other(format!(
                    "files were set aside {SETS_MAX} times: restore or discard them with `biplane files`"
                )));
            }
            let shared = known.map_or_else(|| tree.survey(shared_until), Ok)?;
            tree.prepare(&shared)?;
            Ok(shared)
        });
        prepared.await.map_err(|error| EngineError(format!("on the standby, {name}: {error}")))
    }
}

/// A copy that the source has begun.
#[derive(Clone, Debug)]
struct Incoming {
    /// The position of its directory in the settings.
    place: usize,
    point: Point,
    parent: Option<Point>,
    is_empty: bool,
    features: String,
}

/// Runs the receiving rsync. The transfer is complete only if both ends say so.
async fn receive(
    stream: &mut Stream,
    tree: &Tree,
    mode: Mode,
    features: &str,
    interruptions: &mut watch::Receiver<()>,
) -> io::Result<Reply> {
    let receiver = match Receiver::start(tree, mode, features) {
        Ok(receiver) => receiver,
        Err(why) => return Ok(Err(format!("on the other host: {why}"))),
    };
    wire::send(stream, &Reply::Ok(())).await?;
    let received = receiver.run(stream, async { drop(interruptions.changed().await) }).await?;
    let sent: Reply = tokio::select! {
        sent = wire::receive(stream) => sent?,
        _ = interruptions.changed() => return Err(io::ErrorKind::Interrupted.into()),
    };
    Ok(received.and(sent))
}
