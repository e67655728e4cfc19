//! The database host of one plane: a directory with a PostgreSQL server, an agent and its guard.

use std::ffi::OsString;
use std::fs::{self, OpenOptions, Permissions};
use std::io::{self, Write as _};
use std::net::SocketAddr;
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _, chown};
use std::path::{Path, PathBuf};

use super::client::{DATABASE, USER};
use super::installed::Installed;
use crate::demo::child::args;
use crate::demo::files::LOGS;
use crate::demo::ports::{Block, PLANES};
use crate::demo::tether::Tethered;

/// The file with the password alone.
pub(super) const PASSWORD_FILE: &str = "orders.password";
/// The server's data directory.
pub(super) const DATA_DIR: &str = "postgres";
/// The file with the password in the format of `psql` and `pg_basebackup`.
const PASSFILE: &str = "pgpass";

/// The servers' settings: those of `docs/guides/postgresql.md`, in a small size. Without
/// autovacuum, every commit is the client's, so its count must match Biplane's.
const SETTINGS: &str = "
# Settings of `biplane demo`.
wal_keep_size = '256MB'
wal_log_hints = on
wal_retrieve_retry_interval = '1s'
shared_buffers = '16MB'
dynamic_shared_memory_type = mmap
unix_socket_directories = ''
logging_collector = off
autovacuum = off
";

const ACCESS: &str = "host all,replication all 127.0.0.0/8 scram-sha-256\n";

/// One plane's host. Dropping it ends its processes, but does not wait.
#[derive(Debug)]
pub(super) struct Host {
    name: &'static str,
    dir: PathBuf,
    logs: PathBuf,
    installed: Installed,
    /// The address of its server.
    pub(super) address: SocketAddr,
    /// The last program of PostgreSQL that the demo has started. Later servers are the agent's.
    program: Option<Tethered>,
    agent: Option<Tethered>,
}

impl Host {
    /// Describes a host in the demo's directory `room`, and creates nothing yet.
    pub(super) fn new(plane: usize, room: &Path, block: &Block, installed: &Installed) -> Self {
        Self {
            name: PLANES[plane],
            dir: room.join(PLANES[plane]),
            logs: room.join(LOGS),
            installed: installed.clone(),
            address: block.database(plane),
            program: None,
            agent: None,
        }
    }

    /// Creates the directory, with an empty data directory and the password.
    pub(super) fn create(&self, password: &str, agent_toml: &str) -> Result<(), String> {
        let own = |path: &Path| {
            self.installed.account.map_or(Ok(()), |it| chown(path, Some(it.uid), Some(it.gid)))
        };
        let directory = |path: &Path, mode| {
            fs::create_dir(path)?;
            fs::set_permissions(path, Permissions::from_mode(mode))
        };
        let secret = |path: &Path, text: String| {
            let file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path);
            file?.write_all(text.as_bytes()).and_then(|()| own(path))
        };
        let create = || {
            directory(&self.dir, 0o711)?;
            directory(&self.data_dir(), 0o700)?;
            own(&self.data_dir())?;
            secret(&self.dir.join(PASSWORD_FILE), format!("{password}\n"))?;
            secret(&self.passfile(), format!("*:*:*:{USER}:{password}\n"))?;
            fs::write(self.dir.join("agent.toml"), agent_toml)
        };
        create().map_err(|error| self.unwritable(&error))
    }

    fn unwritable(&self, error: &io::Error) -> String {
        format!("cannot write in {}: {error}", self.dir.display())
    }

    fn data_dir(&self) -> PathBuf {
        self.dir.join(DATA_DIR)
    }

    pub(super) fn passfile(&self) -> PathBuf {
        self.dir.join(PASSFILE)
    }

    /// Creates a new database, and starts it as the primary.
    pub(super) async fn start_primary(&mut self) -> Result<(), String> {
        let (data, password) = (self.data_dir(), self.dir.join(PASSWORD_FILE));
        let mut words = args([&"--pgdata", &data, &"--username", &USER, &"--pwfile", &password]);
        words.extend(args([&"--auth=scram-sha-256", &"--no-locale", &"-EUTF8", &"--no-sync"]));
        self.run("initdb", &words)?.finish().await?;
        self.append("pg_hba.conf", ACCESS)?;
        self.append("postgresql.conf", SETTINGS)?;
        self.start_server()
    }

    /// Copies the server at `primary`, and starts the copy as its standby.
    pub(super) async fn start_standby(&mut self, primary: SocketAddr) -> Result<(), String> {
        let passfile = self.passfile().display().to_string();
        let source = format!(
            "host={} port={} user={USER} dbname={DATABASE} passfile='{}'",
            primary.ip(),
            primary.port(),
            passfile.replace('\\', "\\\\").replace('\'', "\\'")
        );
        let mut words = args([&"--pgdata", &self.data_dir(), &"--dbname", &source]);
        words.extend(args([&"--write-recovery-conf", &"--checkpoint=fast", &"--no-sync", &"-w"]));
        self.run("pg_basebackup", &words)?.finish().await?;
        self.start_server()
    }

    fn start_server(&mut self) -> Result<(), String> {
        let (ip, port) = (self.address.ip(), self.address.port());
        self.append("postgresql.conf", &format!("listen_addresses = '{ip}'\nport = {port}\n"))?;
        self.run("postgres", &args([&"-D", &self.data_dir()])).map(drop)
    }

    fn append(&self, file: &str, text: &str) -> Result<(), String> {
        let file = OpenOptions::new().append(true).open(self.data_dir().join(file));
        file.and_then(|mut file| file.write_all(text.as_bytes())).map_err(|it| self.unwritable(&it))
    }

    /// Starts one of PostgreSQL's programs.
    fn run(&mut self, program: &str, words: &[OsString]) -> Result<&mut Tethered, String> {
        let Installed { bin_dir, account, .. } = &self.installed;
        let name = format!("{program} on {}", self.name);
        let log = self.logs.join(format!("postgres-{}.log", self.name));
        let started = Tethered::start(&name, &bin_dir.join(program), words, *account, &log)?;
        Ok(self.program.insert(started))
    }

    /// Starts the agent, which starts its guard.
    pub(super) fn start_agent(&mut self) -> Result<(), String> {
        let name = format!("the agent on {}", self.name);
        let program = std::env::current_exe().map_err(|it| format!("cannot start {name}: {it}"))?;
        let words = args([&"agent", &self.dir.join("agent.toml")]);
        let log = self.logs.join(format!("agent-{}.log", self.name));
        self.agent = Some(Tethered::start(&name, &program, &words, None, &log)?);
        Ok(())
    }

    /// Fails if the agent has exited, or the server before there is an agent that may stop it.
    pub(super) fn alive(&mut self) -> Result<(), String> {
        self.agent.as_mut().or(self.program.as_mut()).map_or(Ok(()), Tethered::alive)
    }

    /// Has every process killed at once, as by a power failure. [`Self::end`] waits for that.
    pub(super) async fn kill(&mut self) {
        for process in self.agent.iter_mut().chain(&mut self.program) {
            process.kill().await;
        }
    }

    /// Ends every process, and waits until they are gone.
    pub(super) async fn end(&mut self) -> Result<(), String> {
        let mut ended = Ok(());
        // The agent goes first, because it would start a standby again.
        for process in self.agent.iter_mut().chain(&mut self.program) {
            ended = ended.and(process.end().await);
        }
        (self.agent, self.program) = (None, None);
        ended
    }
}
