//! Finds and signals the server's processes.
//!
//! A process belongs to the server if it runs one of PostgreSQL's programs and works in the data
//! directory. Unlike the number in `postmaster.pid`, this also finds the sessions of a dead
//! postmaster and a server that is just starting, and never a process that has reused a number.

use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use rustix::io::Errno;
use rustix::process::{Pid, PidfdFlags, Signal, kill_process, pidfd_open, pidfd_send_signal};
use serde::{Deserialize, Serialize};

use super::control::ClusterState;
use super::{Result, Server, files};

/// The names of the server's processes. `setpriv` is about to become `postgres`.
pub(super) const SERVER: &[&str] = &["postgres", "postmaster", "setpriv"];

/// The names of the programs that replace the data.
pub(super) const COPIERS: &[&str] = &["pg_rewind", "pg_basebackup"];

/// The content of a running postmaster's `postmaster.pid`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Postmaster {
    pub(super) pid: Pid,
    pub(super) port: u16,
    /// The first directory with a Unix socket, or empty.
    pub(super) socket_dir: String,
    /// The first of `listen_addresses`, or empty.
    pub(super) listen: String,
    pub(super) phase: Phase,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    Starting,
    Ready,
    /// A standby with `hot_standby = off`.
    Closed,
    Stopping,
}

impl Postmaster {
    /// Parses the file. A server in single-user mode writes a negative number, and is no
    /// postmaster.
    fn parse(text: &str) -> Option<Self> {
        let line = |index: usize| text.lines().nth(index).unwrap_or_default().trim();
        Some(Self {
            pid: parse_pid(line(0))?,
            port: line(3).parse().unwrap_or_default(),
            socket_dir: line(4).to_owned(),
            listen: line(5).to_owned(),
            phase: match line(7) {
                "ready" => Phase::Ready,
                "standby" => Phase::Closed,
                "stopping" => Phase::Stopping,
                _ => Phase::Starting,
            },
        })
    }
}

fn parse_pid(text: &str) -> Option<Pid> {
    Pid::from_raw(text.parse().ok().filter(|number| *number > 0)?)
}

/// Returns the title of one of the server's processes, without "postgres: " and the `cluster_name`.
fn title_of(pid: Pid) -> String {
    let title = std::fs::read_to_string(format!("/proc/{}/cmdline", pid.as_raw_nonzero()))
        .unwrap_or_default();
    title.splitn(3, ": ").last().unwrap_or_default().trim_end_matches(['\0', ' ']).to_owned()
}

/// Returns whether a process with this title only finishes a shutdown.
fn outlives_clients(title: &str) -> bool {
    let helpers = ["checkpointer", "archiver", "logger", "stats collector", "io worker"];
    // A session's title begins with its user, who may have one of these names, and then has the client's address.
    title.starts_with("walsender ")
        || (helpers.iter().any(|it| title.starts_with(it)) && !title.contains(['(', '[']))
}

/// Kills the server in `data_dir`, which another program manages, and makes it start as a standby. Returns whether
/// it had ended already.
pub(crate) fn kill_to_standby(data_dir: &Path) -> Result<bool> {
    let directory = DataDir(data_dir);
    let processes = directory.processes(SERVER)?;
    processes.iter().for_each(|pid| directory.signal(*pid, SERVER, Signal::KILL));
    let signal = data_dir.join("standby.signal");
    if let Ok(owner) = data_dir.join("PG_VERSION").metadata()
        && !signal.exists()
    {
        files::write(&signal, b"", Some(files::Owner { uid: owner.uid(), gid: owner.gid() }))?;
    }
    Ok(processes.is_empty())
}

/// Identifies one run of a server: the first lines of its `postmaster.pid`, which have the process
/// id, the data directory and the start time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ServerRun([String; 3]);

impl ServerRun {
    pub(crate) fn parse(pid_file: &str) -> Option<Self> {
        let mut lines = pid_file.lines().map(str::to_owned);
        Some(Self([lines.next()?, lines.next()?, lines.next()?]))
    }

    /// Returns the server's data directory, if this process can see it and the server's processes.
    pub(crate) fn local_data_dir(&self) -> Option<&Path> {
        let Self([pid, path, _]) = self;
        let directory = DataDir(Path::new(path));
        directory.owns(parse_pid(pid)?, SERVER).then_some(directory.0)
    }

    /// Kills the server's processes, unless it is on another host or has been restarted.
    pub(crate) fn kill(&self) -> Result<()> {
        let Self([_, path, _]) = self;
        let directory = DataDir(Path::new(path));
        // The list comes first, so that it has no process of a later run.
        let processes = directory.processes(SERVER)?;
        let pid_file = files::read_text(&directory.0.join("postmaster.pid"))?;
        if pid_file.as_deref().and_then(Self::parse).as_ref() == Some(self) {
            processes.into_iter().for_each(|pid| directory.signal(pid, SERVER, Signal::KILL));
        }
        Ok(())
    }
}

/// A data directory on this host.
struct DataDir<'a>(&'a Path);

impl DataDir<'_> {
    fn pid_file(&self) -> Result<Option<Postmaster>> {
        Ok(files::read_text(&self.0.join("postmaster.pid"))?.as_deref().and_then(Postmaster::parse))
    }

    /// Returns the living processes with one of `names` that work in the data directory.
    fn processes(&self, names: &[&str]) -> Result<Vec<Pid>> {
        // If the directory cannot be read, finding nothing would prove nothing.
        files::exists(&self.0.join("postmaster.pid"))?;
        let all = files::names(Path::new("/proc"))?;
        let all = all.iter().filter_map(|name| parse_pid(name));
        Ok(all.filter(|pid| self.owns(*pid, names)).collect())
    }

    fn owns(&self, pid: Pid, names: &[&str]) -> bool {
        let process = Path::new("/proc").join(pid.as_raw_nonzero().to_string());
        let stat = std::fs::read_to_string(process.join("stat")).unwrap_or_default();
        let fields = stat.split_once('(').and_then(|(_, rest)| rest.rsplit_once(") "));
        let Some((_, rest)) = fields.filter(|(name, _)| names.contains(name)) else { return false };
        let Ok(data_dir) = self.0.metadata() else { return false };
        match process.join("cwd").metadata() {
            Ok(cwd) => (cwd.dev(), cwd.ino()) == (data_dir.dev(), data_dir.ino()),
            // Root without CAP_SYS_PTRACE, as in a container, cannot see the working directory.
            Err(error) if error.kind() == ErrorKind::PermissionDenied => {
                let mut fields = rest.split(' ');
                let lives = fields.next() != Some("Z");
                let family = [Some(pid), fields.next().and_then(parse_pid)];
                let postmaster = self.pid_file().ok().flatten();
                lives
                    && process.metadata().is_ok_and(|it| it.uid() == data_dir.uid())
                    && postmaster.is_some_and(|it| family.contains(&Some(it.pid)))
            }
            Err(_) => false,
        }
    }

    /// Signals a process, unless it has ended. Callers wait for the effect, and report its absence.
    fn signal(&self, pid: Pid, names: &[&str], signal: Signal) {
        // The descriptor pins the process, so its number cannot be reused after the check.
        let pinned = pidfd_open(pid, PidfdFlags::empty());
        if !self.owns(pid, names) {
            return;
        }
        let sent = match pinned {
            Ok(process) => pidfd_send_signal(process, signal),
            Err(Errno::SRCH) => Ok(()),
            Err(_) => kill_process(pid, signal),
        };
        if let Some(error) = sent.err().filter(|error| *error != Errno::SRCH) {
            tracing::warn!(%error, ?pid, "cannot signal a process of PostgreSQL");
        }
    }
}

impl Server {
    /// Returns the postmaster, if it runs.
    pub(super) fn postmaster(&self) -> Result<Option<Postmaster>> {
        let directory = DataDir(self.data_dir());
        Ok(directory.pid_file()?.filter(|postmaster| directory.owns(postmaster.pid, SERVER)))
    }

    pub(super) fn processes(&self, names: &[&str]) -> Result<Vec<Pid>> {
        DataDir(self.data_dir()).processes(names)
    }

    pub(super) fn signal(&self, pid: Pid, names: &[&str], signal: Signal) {
        DataDir(self.data_dir()).signal(pid, names, signal);
    }

    pub(super) fn runs_replaced_program(&self) -> bool {
        matches!(self.postmaster(), Ok(Some(it)) if it.phase == Phase::Ready && crate::packages::runs_replaced_program(it.pid.as_raw_pid()))
    }

    /// Makes a running server read its configuration files.
    pub(super) fn reload(&self) -> Result<()> {
        if let Some(postmaster) = self.postmaster()? {
            self.signal(postmaster.pid, SERVER, Signal::HUP);
        }
        Ok(())
    }

    /// Returns the WAL segment that recovery is reading, from the title of its process.
    pub(super) fn recovering_segment(&self) -> Option<String> {
        let mut titles = self.processes(SERVER).ok()?.into_iter().map(title_of);
        titles.find_map(|it| Some(it.strip_prefix("startup recovering ")?.get(..24)?.to_owned()))
    }

    /// Returns the process of a program for which recovery waits, such as `restore_command`.
    pub(super) fn program_of_recovery(&self) -> Option<Pid> {
        let startup = self
            .processes(SERVER)
            .ok()?
            .into_iter()
            .find(|it| title_of(*it).starts_with("startup"))?;
        let parent_of = |name: &str| {
            let stat = std::fs::read_to_string(format!("/proc/{name}/stat")).ok()?;
            parse_pid(stat.rsplit_once(") ")?.1.split(' ').nth(1)?)
        };
        parse_pid(
            files::names(Path::new("/proc"))
                .ok()?
                .iter()
                .find(|it| parent_of(it) == Some(startup))?,
        )
    }

    /// Returns whether a server that still runs has written the checkpoint of its shutdown. No session outlives that.
    pub(super) fn has_written_last_record(&self) -> bool {
        matches!(self.postmaster(), Ok(Some(Postmaster { phase: Phase::Stopping, .. })))
            && self.control_file().is_ok_and(|it| it.state() == ClusterState::ShutDown)
    }

    pub(super) fn sends_wal(&self) -> bool {
        let is_sender = |pid: Pid| title_of(pid).starts_with("walsender ");
        self.processes(SERVER).map_or(true, |all| all.into_iter().any(is_sender))
    }

    /// Returns whether the server is shutting down, and has no process left that could commit. It starts no new one.
    pub(super) fn is_draining(&self) -> bool {
        let Ok(Some(Postmaster { pid, phase: Phase::Stopping, .. })) = self.postmaster() else {
            return false;
        };
        // The postmaster still starts a process for each connection, only to refuse it.
        self.has_written_last_record()
            || self.processes(SERVER).is_ok_and(|all| {
                all.into_iter().all(|it| it == pid || outlives_clients(&title_of(it)))
            })
    }
}
