//! The side that listens: a standby takes copies, and a source takes sets that come back.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::process::Stdio;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use biplane_model::{Address, Concern, ConcernKind};
use tokio::io::AsyncWriteExt as _;
use tokio::net::{TcpListener, TcpStream};
use tokio::process::Child;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use super::pool::{self, BeforeBurst, CopyId};
use super::send::{PROGRESS_AFTER, progress_of};
use super::state::{Attachment, Status, Topic};
use super::tree::About as _;
use super::volume::Volume;
use super::wire::{
    self, CONNECT, Ending, Frame, Key, Merged, Purpose, Reply, Request, Stream, Transfer, Welcome,
};
use super::{Files, locked, past};

/// Maximum number of diverged sets. A further history is refused.
const SETS_MAX: usize = 1_000;
/// A copy that deletes or changes this many files keeps the one before it.
const BURST_FILES: u64 = 10;
/// The number of such copies that are kept. The largest of a day stay.
const BURSTS: usize = 6;
/// The pieces that a sender may have on their way when it is refused.
const DRAIN: Duration = Duration::from_secs(5);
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

/// The one transfer to this host.
#[derive(Debug, Default)]
pub(super) struct Slot {
    /// Locked while a connection feeds it.
    incoming: tokio::sync::Mutex<Option<Incoming>>,
    /// Makes that connection let go.
    interruptions: watch::Sender<()>,
    /// Its progress, for the welcome of a new connection.
    partial: Mutex<Option<Partial>>,
    /// The time of the last copy that touched many files.
    burst_at: Mutex<Option<Instant>>,
}

#[derive(Clone, Debug)]
struct Partial {
    transfer: Transfer,
    arrived: u64,
}

/// A run of `btrfs receive`. It outlives its connection.
#[derive(Debug)]
struct Incoming {
    transfer: Transfer,
    volume: Arc<Volume>,
    child: Child,
    arrived: u64,
    began: Instant,
}

impl Slot {
    /// Ends the transfer, which leaves only a writable snapshot for the next to delete.
    pub(super) async fn abandon(&self) {
        self.interruptions.send_replace(());
        self.clear(&mut *self.incoming.lock().await).await;
    }

    async fn clear(&self, slot: &mut Option<Incoming>) {
        if let Some(mut incoming) = slot.take() {
            // This fails only if it has ended.
            let _ = incoming.child.kill().await;
        }
        *locked(&self.partial) = None;
    }
}

impl Status {
    fn refusal_of(&self, purpose: &Purpose) -> Option<String> {
        if let Attachment::Failed(why) = &self.attachment {
            return Some(format!("on the other host, {why}"));
        }
        let why = match purpose {
            Purpose::Copy if !self.is_following || !self.is_attached || self.is_active() => {
                "the other plane's agent is not the standby now"
            }
            Purpose::Copy if self.is_forked => {
                "the other host has files of its own, and waits for `biplane database rejoin`"
            }
            Purpose::Restore { .. } | Purpose::RollBack if !self.is_serving() => {
                "the other host does not run the application now: try again when `biplane status` shows no switchover"
            }
            Purpose::Copy | Purpose::Restore { .. } | Purpose::RollBack => return None,
        };
        Some(why.to_owned())
    }
}

impl Incoming {
    /// Returns why `btrfs receive` has failed, once it has ended.
    async fn outcome(mut self) -> io::Result<()> {
        drop(self.child.stdin.take());
        let output = self.child.wait_with_output().await?;
        if output.status.success() {
            return Ok(());
        }
        let said = String::from_utf8_lossy(&output.stderr);
        let said = said.lines().find(|it| it.starts_with("ERROR")).unwrap_or_default();
        if said.contains("No space left") {
            return Err(io::ErrorKind::StorageFull.into());
        }
        let kind = if said.contains("not permitted") {
            io::ErrorKind::PermissionDenied
        } else {
            io::ErrorKind::Other
        };
        Err(io::Error::new(kind, format!("btrfs receive failed ({}): {said}", output.status)))
    }
}

impl Files {
    /// Runs until the future is dropped.
    pub(super) async fn keep_listening(self: &Arc<Self>) {
        let mut connections = JoinSet::new();
        loop {
            let own = self.until(|it| Some(it.entry.as_ref()?.own.clone())).await;
            let listener = listen(&own).await;
            let concern = listener.as_ref().err().map(|error| {
                let text = format!("the agent cannot listen at {own}: {error}");
                Concern::new(ConcernKind::Error, text, "free that port, or change `endpoints`")
            });
            self.status().concerns.insert(Topic::Listener, Vec::from_iter(concern));
            let Ok(listener) = listener else {
                sleep(LISTEN_RETRY).await;
                continue;
            };
            loop {
                let accepted = tokio::select! {
                    accepted = listener.accept() => accepted,
                    () = self.until(|it| it.entry.as_ref().is_none_or(|it| it.own != own).then_some(())) => break,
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
            io::Result::Ok((wire::receive::<Request>(&mut stream).await, stream))
        };
        let (hello, mut stream) = timeout(CONNECT, greeting).await??;
        let welcome = match hello {
            Ok(Request::Hello { paths }) if paths == self.settings.names() => Ok(self.welcome()),
            Ok(Request::Hello { .. }) => Err(format!(
                "the other host has the `paths` {}: write the same in both files",
                self.settings.names().join(", ")
            )),
            Ok(_) | Err(_) => {
                Err("the other host's agent has another version: upgrade both".to_owned())
            }
        };
        wire::send(&mut stream, &welcome).await?;
        while welcome.is_ok() {
            match wire::receive(&mut stream).await? {
                Request::Ping => {
                    let newest =
                        self.hear().map(|()| self.volume().and_then(|it| it.pool.newest()));
                    wire::send(&mut stream, &newest).await?;
                }
                Request::Begin { transfer, offset } => {
                    let (copy, is_copy) = (transfer.copy, transfer.purpose == Purpose::Copy);
                    let reply = self.receive(&mut stream, transfer, offset).await?;
                    if is_copy {
                        wire::send(&mut stream, &reply.as_ref().map(|_| copy)).await?;
                    } else {
                        wire::send(&mut stream, &reply).await?;
                    }
                    if reply.is_err() {
                        // To close with unread pieces would reset the connection before the reply is read.
                        return timeout(
                            DRAIN,
                            tokio::io::copy(&mut stream, &mut tokio::io::sink()),
                        )
                        .await?
                        .map(drop);
                    }
                }
                Request::Hello { .. } | Request::End(_) => break,
            }
        }
        Ok(())
    }

    fn welcome(&self) -> Welcome {
        let volume = self.volume();
        let refusal = self.status().refusal_of(&Purpose::Copy);
        Welcome {
            refusal,
            copies: volume.iter().flat_map(|it| it.pool.copies()).collect(),
            newest: volume.and_then(|it| it.pool.newest()),
            partial: locked(&self.incoming.partial)
                .as_ref()
                .map(|it| (it.transfer.copy, it.arrived)),
        }
    }

    /// Notes that a source sends to this standby.
    fn hear(&self) -> Reply<()> {
        let mut status = self.status();
        status.refusal_of(&Purpose::Copy).map_or(Ok(()), Err)?;
        status.heard_at = Some(Instant::now());
        Ok(())
    }

    async fn receive(
        &self,
        stream: &mut Stream,
        transfer: Transfer,
        offset: u64,
    ) -> io::Result<Reply<Merged>> {
        // The sender has one transfer at a time, so it has given up a connection that still holds the slot.
        self.incoming.interruptions.send_replace(());
        let mut interruptions = self.incoming.interruptions.subscribe();
        let mut slot = self.incoming.incoming.lock().await;
        let (is_copy, parent) = (transfer.purpose == Purpose::Copy, transfer.parent);
        if let Some(why) = self.status().refusal_of(&transfer.purpose) {
            return Ok(Err(why));
        }
        let result = async {
            if offset == 0 {
                self.incoming.clear(&mut slot).await;
                *slot = Some(self.begin(transfer.clone()).await?);
            }
            let incoming =
                slot.as_mut().filter(|it| it.transfer == transfer && offset <= it.arrived);
            let incoming =
                incoming.ok_or_else(|| io::Error::other("the copy's beginning is gone"))?;
            let fed = tokio::select! {
                fed = self.feed(stream, incoming, offset) => fed,
                _ = interruptions.changed() => Err(io::ErrorKind::Interrupted.into()),
            };
            let ending = match fed {
                Ok(ending) => ending,
                Err(error) => return Ok(Err(error)),
            };
            let incoming = slot.take().ok_or(io::ErrorKind::Interrupted)?;
            let volume = Arc::clone(&incoming.volume);
            incoming.outcome().await?;
            let ending = ending.ok_or_else(|| io::Error::other("btrfs receive has ended early"))?;
            io::Result::Ok(Ok(self.complete(volume, transfer, ending).await?))
        };
        let result = match result.await {
            Ok(Err(broken)) => return Err(broken),
            Ok(Ok(merged)) => Ok(merged),
            Err(error) => Err(error),
        };
        self.incoming.clear(&mut slot).await;
        if let Some(volume) = self.volume().filter(|_| result.is_err()) {
            let cause = result.as_ref().err().map(io::Error::kind);
            let cleared = self.blocking(move |files| files.clear_up_after(&volume, parent, cause));
            if let Err(error) = cleared.await {
                tracing::warn!("cannot clear up after a copy that has failed: {error}");
            }
        }
        let result = result.map_err(|error| self.describe(&error));
        if is_copy {
            self.status().receiving =
                result.as_ref().err().map(|why| format!("the last copy failed: {why}"));
        }
        Ok(result.map_err(|why| format!("on the other host, {why}")))
    }

    fn describe(&self, error: &io::Error) -> String {
        if error.kind() != io::ErrorKind::StorageFull
            || self.volume().is_none_or(|it| it.pool.newest().is_none())
        {
            return error.to_string();
        }
        format!(
            "the disk is too full for the next copy beside the last: make room, or discard a set that `{}` names",
            self.settings.command("list")
        )
    }

    async fn begin(&self, transfer: Transfer) -> io::Result<Incoming> {
        let own = transfer.clone();
        let volume = self.blocking(move |files| files.admit(&own)).await?;
        let directory = match transfer.purpose {
            Purpose::Copy => volume.pool.root.join("copies"),
            Purpose::Restore { .. } | Purpose::RollBack => volume.pool.root.join("work"),
        };
        let mut command = crate::tool::command("btrfs");
        // It trusts its stream, so it sees nothing but that directory.
        command.args(["--quiet", "receive", "-e", "--chroot"]).arg(directory);
        let child =
            command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped()).spawn();
        let child = child.about("cannot run btrfs; install btrfs-progs")?;
        *locked(&self.incoming.partial) = Some(Partial { transfer: transfer.clone(), arrived: 0 });
        Ok(Incoming { transfer, volume, child, arrived: 0, began: Instant::now() })
    }

    /// Checks that this host may take a transfer, and makes room for it.
    fn admit(&self, transfer: &Transfer) -> io::Result<Arc<Volume>> {
        if let Some((volume, parent)) = self.volume().zip(transfer.parent)
            && volume.pool.has_flags(&parent)
            && let Err(error) = volume.pool.clear_flags(&parent)
        {
            tracing::debug!(%error, "the parent keeps its flags");
        }
        if transfer.purpose != Purpose::Copy {
            let volume = self.source_volume()?;
            pool::destroy(&volume.pool.work(&transfer.copy.name()))?;
            return Ok(volume);
        }
        let volume = match self.volume() {
            Some(volume) => volume,
            None => {
                for path in &self.settings.paths {
                    std::fs::create_dir_all(&path.path).about(&path.name)?;
                }
                self.create_volume(transfer.bytes, &|_| self.check_running())?
            }
        };
        let pool = &volume.pool;
        if pool.read(|it| it.history != Some(transfer.copy.history)) {
            if pool.read(|it| it.diverged.len() >= SETS_MAX) {
                return Err(io::Error::other(format!(
                    "files were set aside {SETS_MAX} times: discard some with `biplane files`"
                )));
            }
            let must_ask = {
                let status = self.status();
                status.source().is_some() && !status.may_rejoin()
            };
            if must_ask && self.has_own_files(&volume, transfer.base)? {
                self.change(|it| it.is_forked = true);
                return Err(io::Error::other(
                    "there are files that the active plane lacks: it waits for `biplane database rejoin`",
                ));
            }
        }
        pool.drop_partial_copies()?;
        if transfer.parent.is_none() {
            volume.backing.room()?.check(transfer.bytes)?;
            volume.fit(transfer.bytes)?;
        }
        pool.expect(&transfer.copy)?;
        Ok(volume)
    }

    /// Passes the pieces on, until the sender's `End`. It returns none if `btrfs receive` has ended before.
    async fn feed(
        &self,
        stream: &mut Stream,
        incoming: &mut Incoming,
        mut at: u64,
    ) -> io::Result<Option<Ending>> {
        loop {
            let piece = match wire::receive_frame(stream).await? {
                Frame::Piece(piece) => piece,
                Frame::Request(Request::End(ending)) => return Ok(Some(*ending)),
                Frame::Request(_) => return Err(io::ErrorKind::InvalidData.into()),
            };
            // The last connection may have delivered more since this one was welcomed.
            let known = usize::try_from(incoming.arrived.saturating_sub(at)).unwrap_or(usize::MAX);
            let mut rest = piece.get(known..).unwrap_or_default();
            at += piece.len() as u64;
            while !rest.is_empty() {
                let Some(input) = &mut incoming.child.stdin else { return Ok(None) };
                let Ok(written @ 1..) = input.write(rest).await else { return Ok(None) };
                (rest, incoming.arrived) = (&rest[written..], incoming.arrived + written as u64);
            }
            locked(&self.incoming.partial).iter_mut().for_each(|it| it.arrived = incoming.arrived);
            if incoming.transfer.purpose == Purpose::Copy
                && self.hear().is_ok()
                && incoming.began.elapsed() > PROGRESS_AFTER
            {
                self.status().receiving =
                    Some(progress_of("received", incoming.arrived, incoming.transfer.bytes));
            }
        }
    }

    async fn complete(
        &self,
        volume: Arc<Volume>,
        transfer: Transfer,
        ending: Ending,
    ) -> io::Result<Merged> {
        if transfer.purpose == Purpose::Copy {
            self.blocking(move |files| files.count_copy(&volume, &transfer, ending)).await?;
            return Ok(Merged::default());
        }
        let set = volume.pool.work(&transfer.copy.name());
        let merged = self.apply_set(set.clone(), transfer.purpose).await;
        self.blocking(move |_| pool::destroy(&set)).await?;
        merged
    }

    /// A copy counts once it is on the disk.
    fn count_copy(
        &self,
        volume: &Volume,
        transfer: &Transfer,
        Ending { notes, touched }: Ending,
    ) -> io::Result<()> {
        let pool = &volume.pool;
        pool.settle(&transfer.copy)?;
        let _changing = locked(&self.changing);
        self.hear().map_err(io::Error::other)?;
        if pool.read(|it| it.history != Some(transfer.copy.history)) {
            return self.join_history(volume, transfer, notes);
        }
        let burst = transfer.base.filter(|_| self.begins_burst(touched));
        pool.change(|record| {
            notes.into_iter().for_each(|it| record.notes = it);
            let Some(copy) = burst else { return };
            record
                .bursts
                .retain(|it| it.copy.time + past::DAY > transfer.copy.time || it.copy == copy);
            record.bursts.push(BeforeBurst { files: touched, copy });
            record.bursts.sort_by(|one, other| other.cmp(one));
            record.bursts.truncate(BURSTS);
        })?;
        pool.add(transfer.copy);
        Ok(())
    }

    /// Returns whether a copy is the first in a row to touch many files. Only its parent is undamaged.
    fn begins_burst(&self, touched: u64) -> bool {
        let last = std::mem::replace(
            &mut *locked(&self.incoming.burst_at),
            (touched >= BURST_FILES).then(Instant::now),
        );
        touched >= BURST_FILES && last.is_none_or(|it| it.elapsed() > PROGRESS_AFTER)
    }

    /// Returns the copy that the transfer to this host needs.
    pub(super) fn incoming_parent(&self) -> Option<CopyId> {
        locked(&self.incoming.partial).as_ref()?.transfer.base
    }
}
