//! Two real servers on the loopback interface, each with its engine.

use std::fs;
use std::net::TcpListener;
use std::os::unix::fs::{PermissionsExt as _, chown};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use biplane_model::{Address, DatabaseRole, DatabaseState, MaxLoss, PlaneName};
use rustix::process::{Pid, Signal};
use tempfile::TempDir;
use tokio::time::{Instant, sleep};

use crate::engine::{Engine as _, EngineContext, Topology};
use crate::login::{Login, Tls};
use crate::postgresql::layout::Programs;
use crate::postgresql::process::SERVER;
use crate::postgresql::{Postgresql, PostgresqlSettings, Server};
use crate::tool;

/// It has the characters that are special in a password file and in a connection string.
pub(super) const PASSWORD: &str = r"se:cr\et 'é";

/// Waits until `condition` holds.
pub(super) async fn eventually(what: &str, mut condition: impl AsyncFnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(40);
    while !condition().await {
        assert!(Instant::now() < deadline, "never happened: {what}");
        sleep(Duration::from_millis(20)).await;
    }
}

/// Returns the directory with `pg_rewind` in `PATH`, or else Debian's newest.
fn bin_dir() -> PathBuf {
    let debian = fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let debian = debian.map(|entry| entry.path().join("bin")).max();
    let path = std::env::var_os("PATH").unwrap();
    std::env::split_paths(&path).chain(debian).find(|it| it.join("pg_rewind").exists()).unwrap()
}

/// Gives a file to the user `postgres` if the tests run as root, which PostgreSQL refuses.
pub(super) fn hand_over(path: &Path) {
    if rustix::process::geteuid().is_root() {
        let users = fs::read_to_string("/etc/passwd").unwrap();
        let line = users.lines().find(|line| line.starts_with("postgres:")).unwrap();
        let id = |index| line.split(':').nth(index).unwrap().parse().ok();
        chown(path, id(2), id(3)).unwrap();
    }
}

fn put(path: &Path, text: &str) {
    fs::write(path, text).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(0o600)).unwrap();
    hand_over(path);
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Style {
    /// The configuration is in the data directory.
    Plain,
    /// The configuration is elsewhere, as on Debian, and the network requires TLS.
    SeparateWithTls,
}

pub(super) struct Site {
    pub(super) engine: Postgresql,
    pub(super) topology: Topology,
    pub(super) home: PathBuf,
    style: Style,
}

impl Drop for Site {
    fn drop(&mut self) {
        self.signal_all(Signal::CONT);
        self.signal_all(Signal::QUIT);
        if std::thread::panicking() {
            let log = fs::read_to_string(self.home.join("agent/server.log")).unwrap_or_default();
            println!("{}:\n{log}", self.home.display());
        }
    }
}

impl Site {
    fn new(root: &Path, name: &str, own: u16, other: u16, style: Style) -> Self {
        let home = root.join(name);
        for directory in [&home, &home.join("the data"), &home.join("agent")] {
            fs::create_dir(directory).unwrap();
            hand_over(directory);
        }
        fs::set_permissions(home.join("the data"), fs::Permissions::from_mode(0o700)).unwrap();
        let separate = style == Style::SeparateWithTls;
        let settings = PostgresqlSettings {
            disposable: Vec::new(),
            login: Login {
                user: "biplane".into(),
                password: Some(root.join("password")),
                tls: separate.then(|| Tls { ca: root.join("server.crt"), client: None }),
            },
            data_dir: home.join("the data"),
            unit: None,
            bin_dir: Some(bin_dir()),
            config_file: separate.then(|| home.join("postgresql.conf")),
            database: PostgresqlSettings::DATABASE.into(),
            restore: Vec::new(),
        };
        let context =
            EngineContext { plane: PlaneName::new(name).unwrap(), directory: home.join("agent") };
        let address = |port| -> Address {
            serde_json::from_value(format!("127.0.0.1:{port}").into()).unwrap()
        };
        let topology = Topology {
            own: address(own),
            other: address(other),
            max_loss: MaxLoss::None,
            promotions: Default::default(),
            commits_wait: false,
        };
        Self { engine: Postgresql::new(settings, context), topology, home, style }
    }

    pub(super) fn server(&self) -> &Arc<Server> {
        &self.engine.0
    }

    fn programs(&self) -> Programs {
        self.server().programs_of(0).unwrap()
    }

    /// Returns the engine of another process, such as the guard.
    pub(super) fn second_engine(&self, change: impl FnOnce(&mut PostgresqlSettings)) -> Postgresql {
        let mut settings = self.server().settings.clone();
        change(&mut settings);
        let plane = PlaneName::new("any").unwrap();
        Postgresql::new(settings, EngineContext { plane, directory: self.home.join("agent") })
    }

    fn write_configuration(&self) {
        let (home, root) = (self.home.display(), self.home.parent().unwrap().display());
        let mut text = format!(
            "port = {}\nlisten_addresses = '127.0.0.1'\nunix_socket_directories = '{home}'\n\
             shared_buffers = 4MB\nmax_connections = 20\nautovacuum = off\nwal_log_hints = on\n\
             wal_keep_size = 1GB\nwal_retrieve_retry_interval = 100ms\n",
            self.topology.own.port()
        );
        let (directory, kind) = match self.style {
            Style::Plain => (self.server().data_dir(), "host"),
            Style::SeparateWithTls => {
                text += &format!(
                    "hba_file = '{home}/pg_hba.conf'\nssl = on\n\
                     ssl_cert_file = '{root}/server.crt'\nssl_key_file = '{root}/server.key'\n"
                );
                fs::remove_file(self.server().file("postgresql.conf")).ok();
                (self.home.as_path(), "hostssl")
            }
        };
        put(&directory.join("postgresql.conf"), &text);
        let rules =
            format!("# {home}\n{kind} all,replication biplane 127.0.0.1/32 scram-sha-256\n");
        put(&directory.join("pg_hba.conf"), &rules);
    }

    pub(super) async fn state(&self) -> DatabaseState {
        self.engine.state().await
    }

    /// Returns the state of a server that has just stopped, once its position is known.
    pub(super) async fn final_state(&self) -> DatabaseState {
        eventually("a final position", async || self.state().await.position.is_some()).await;
        self.state().await
    }

    pub(super) async fn activate(&self) {
        self.engine.activate(&self.topology).await.unwrap();
    }

    pub(super) async fn follow(&self) {
        self.engine.follow(&self.topology, None).await.unwrap();
    }

    /// Returns the value of the column `it` in the last row.
    pub(super) async fn sql(&self, sql: &str) -> String {
        let rows = self.server().connect_local().await.unwrap().rows(sql).await.unwrap();
        rows.last().map(|row| row.text("it").to_owned()).unwrap_or_default()
    }

    /// Commits `count` transactions of one row each.
    pub(super) async fn insert(&self, count: u32) {
        let session = self.server().connect_local().await.unwrap();
        for _ in 0..count {
            session.run("INSERT INTO public.t VALUES (1)").await.unwrap();
        }
    }

    pub(super) async fn rows(&self) -> u32 {
        self.sql("SELECT count(*) AS it FROM public.t").await.parse().unwrap()
    }

    pub(super) async fn catch_up_with(&self, primary: &Self) {
        let (goal, rows) = (primary.state().await, primary.rows().await);
        eventually("the standby catches up", async || {
            let own = self.state().await;
            own.role == DatabaseRole::Standby
                && own.covers(&goal.history, goal.position.unwrap())
                && self.rows().await == rows
        })
        .await;
    }

    /// Cuts replication silently, by pausing the process that sends the WAL.
    pub(super) async fn cut_replication(&self) -> Pid {
        let pid = self.sql("SELECT pid AS it FROM pg_stat_replication").await;
        let pid = Pid::from_raw(pid.parse().unwrap()).unwrap();
        self.server().signal(pid, SERVER, Signal::STOP);
        pid
    }

    pub(super) fn signal_all(&self, signal: Signal) {
        for pid in self.server().processes(SERVER).unwrap() {
            self.server().signal(pid, SERVER, signal);
        }
    }

    pub(super) fn pid(&self) -> Option<Pid> {
        self.server().postmaster().unwrap().map(|postmaster| postmaster.pid)
    }

    /// Creates a database with an empty table `t`, and starts it.
    pub(super) async fn initialise(&self) {
        let mut initdb = self.programs().command("initdb");
        initdb.args(["--no-sync", "--wal-segsize=1", "--username=biplane", "--encoding=UTF8"]);
        initdb.args(["--locale=C", "--auth=scram-sha-256", "--pwfile"]);
        initdb.arg(self.home.with_file_name("password")).arg(self.server().data_dir());
        tool::output(&mut initdb).await.unwrap();
        self.write_configuration();
        self.activate().await;
        self.sql("CREATE TABLE public.t (n int)").await;
    }
}

/// A primary in the east, and a standby in the west as an administrator would have made it: with a
/// slot, and a connection string of its own.
pub(super) struct Lab {
    pub(super) east: Site,
    pub(super) west: Site,
    root: TempDir,
}

impl Drop for Lab {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.root.disable_cleanup(true);
            println!("kept: {}", self.root.path().display());
        }
    }
}

impl Lab {
    pub(super) async fn new(style: Style) -> Self {
        let lab = Self::without_data(style).await;
        let Self { east, west, .. } = &lab;
        east.initialise().await;
        let programs = west.programs();
        let login = west.server().tool_login(&west.topology.other, programs.owner).unwrap();
        let mut backup = programs.command("pg_basebackup");
        backup.args(["--no-sync", "--checkpoint=fast", "--create-slot", "--slot=west", "-R"]);
        backup.args(["--dbname", &login.conninfo, "--pgdata"]).arg(west.server().data_dir());
        tool::output(&mut backup).await.unwrap();
        west.write_configuration();
        let quoted = PASSWORD.replace('\\', "\\\\").replace('\'', "\\'");
        let port = east.topology.own.port();
        let conninfo = format!("host=127.0.0.1 port={port} user=biplane password='{quoted}'");
        west.server().configure(&[("primary_conninfo", &conninfo)]).unwrap();
        west.server().start().await.unwrap();
        eventually("the standby streams", async || west.state().await.streaming).await;
        lab
    }

    pub(super) async fn without_data(style: Style) -> Self {
        let root = tempfile::tempdir().unwrap();
        let path = root.path();
        hand_over(path);
        put(&path.join("password"), &format!("{PASSWORD}\n"));
        if style == Style::SeparateWithTls {
            let arguments = "req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -days 2 \
                -subj /CN=127.0.0.1 -addext subjectAltName=IP:127.0.0.1 \
                -addext basicConstraints=critical,CA:FALSE -keyout server.key -out server.crt";
            let mut openssl = tool::command("openssl");
            tool::output(openssl.args(arguments.split_whitespace()).current_dir(path))
                .await
                .unwrap();
            hand_over(&path.join("server.key"));
        }
        let listeners = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let [one, two] = listeners.map(|listener| listener.local_addr().unwrap().port());
        let east = Site::new(path, "east", one, two, style);
        Self { east, west: Site::new(path, "west", two, one, style), root }
    }
}
