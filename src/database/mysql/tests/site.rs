//! A real server with its engine.

use std::fs;
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use biplane_model::{DatabaseRole, MaxLoss, PlaneName};
use rustix::process::{Signal, kill_process};
use tempfile::TempDir;

use super::link::Link;
use crate::mysql::process::Process;
use crate::mysql::session::{Purpose, Session, quote};
use crate::mysql::{LocalServer, Mysql, MysqlSettings, Start};
use crate::{Engine as _, EngineContext, Login, Tls, Topology};

/// A password with the characters that SQL treats specially.
const PASSWORD: &str = r#"it's a \ "secret" ü"#;
/// The guide, from the directory of this crate, in which tests run.
const GUIDE: &str = "../../docs/guides/mysql.md";
const SMALL: [&str; 5] = [
    "--user=root",
    "--innodb-buffer-pool-size=16M",
    "--innodb-redo-log-capacity=8M",
    "--innodb-doublewrite=OFF",
    "--innodb-use-native-aio=OFF",
];

#[derive(Debug)]
pub(super) struct Site {
    pub(super) engine: Mysql,
    pub(super) topology: Topology,
    /// The way by which the other plane reaches this server.
    pub(super) link: Link,
    pub(super) directory: TempDir,
    _template: Arc<TempDir>,
}

/// Returns a primary with the table `shop.orders`, and its standby.
pub(super) async fn pair(with_tls: bool) -> (Site, Site) {
    let (mut east, mut west) = (Site::new(1, with_tls).await, Site::new(2, with_tls).await);
    (east.topology.other, west.topology.other) =
        (west.link.address.into(), east.link.address.into());
    let create = async {
        east.activate().await;
        east.sql("CREATE DATABASE shop").await;
        east.sql("CREATE TABLE shop.orders (id INT PRIMARY KEY, text LONGTEXT)").await;
    };
    let ((), started) = tokio::join!(create, west.engine.start_step());
    started.unwrap();
    // Like a replica that was restored from a backup, it begins with the first transaction.
    west.engine.attach(&mut west.root().await, &west.topology.other).await.unwrap();
    west.follow().await;
    west.wait_until_applied(&east).await;
    (east, west)
}

impl Site {
    async fn new(id: u32, with_tls: bool) -> Self {
        let (template, directory) = (template(), TempDir::new().unwrap());
        let (root, shared) = (directory.path(), template.path());
        run(Command::new("cp").arg("-r").arg(shared.join("data")).arg(root));
        let address: SocketAddr = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        let (here, there, port) = (root.display(), shared.display(), address.port());
        let options = format!(
            "[mysqld]\n{}\ndatadir={here}/data\nsocket={here}/socket\nlog-error={here}/log.err\n\
             tmpdir={here}\nbind-address=127.0.0.1\nport={port}\nmysqlx=OFF\nserver_id={id}\n\
             gtid_mode=ON\nenforce_gtid_consistency=ON\nsuper_read_only=ON\nrelay-log=relay\n\
             plugin-load-add=mysql_clone.so;semisync_source.so;semisync_replica.so\n\
             ssl-cert={there}/server.crt\nssl-key={there}/server.key\n\
             require_secure_transport={with_tls}\n",
            SMALL.map(|option| option.trim_start_matches('-')).join("\n")
        );
        fs::write(root.join("my.cnf"), options).unwrap();
        fs::write(root.join("password"), PASSWORD).unwrap();
        let tls = with_tls.then(|| Tls { ca: shared.join("ca.crt"), client: None });
        let start = [mysqld().display().to_string(), format!("--defaults-file={here}/my.cnf")];
        let settings = MysqlSettings {
            login: Login { user: "biplane".to_owned(), password: Some(root.join("password")), tls },
            local: LocalServer::Address(address.into()),
            start: Start::Command(start.into_iter().chain(["--daemonize".to_owned()]).collect()),
            data_dir: Some(root.join("data")),
            mysqlbinlog: None,
        };
        let link = Link::to(address).await;
        let (own, other) = (link.address.into(), address.into());
        let topology = Topology {
            own,
            other,
            promotions: Default::default(),
            commits_wait: false,
            max_loss: MaxLoss::AtMost(Duration::from_secs(10)),
        };
        Self { engine: engine(settings, root), topology, link, directory, _template: template }
    }

    /// Returns another engine for this server, as a new agent or a guard would have it.
    pub(super) fn engine_with(&self, change: impl FnOnce(&mut MysqlSettings)) -> Mysql {
        let mut settings = self.engine.settings.clone();
        change(&mut settings);
        engine(settings, self.directory.path())
    }

    pub(super) async fn root(&self) -> Session {
        self.root_for(Purpose::Client).await
    }

    pub(super) async fn root_for(&self, purpose: Purpose) -> Session {
        let login = Login { user: "root".to_owned(), password: None, tls: None };
        let socket = LocalServer::Socket(self.directory.path().join("socket"));
        Session::local(&login, &socket, purpose).await.unwrap()
    }

    pub(super) async fn sql(&self, statement: &str) {
        self.root().await.run(statement).await.unwrap();
    }

    /// Commits one transaction for each id.
    pub(super) async fn insert(&self, ids: impl IntoIterator<Item = u32>) {
        let mut session = self.root().await;
        for id in ids {
            session.run(&format!("INSERT INTO shop.orders (id) VALUES ({id})")).await.unwrap();
        }
    }

    pub(super) async fn ids(&self) -> Vec<u64> {
        let rows = self.root().await.rows("SELECT id FROM shop.orders ORDER BY id").await.unwrap();
        rows.iter().map(|row| row.number("id")).collect()
    }

    pub(super) async fn activate(&self) {
        self.engine.activate(&self.topology).await.unwrap();
    }

    pub(super) async fn follow(&self) {
        self.engine.follow(&self.topology, None).await.unwrap();
    }

    pub(super) async fn covers(&self, primary: &Self) -> bool {
        let state = primary.engine.state().await;
        let standby = self.engine.state().await;
        state.position.is_some_and(|position| standby.covers(&state.history, position))
    }

    /// Returns the position of a former primary that does not run.
    pub(super) async fn final_position(&self) -> u64 {
        let state = self.engine.state().await;
        assert_eq!(state.role, DatabaseRole::Stopped);
        state.position.unwrap_or_else(|| panic!("{state:?}"))
    }

    pub(super) async fn wait_until_applied(&self, primary: &Self) {
        let set = primary.root().await.row("SELECT @@global.gtid_executed AS it").await.unwrap();
        let wait = format!("SELECT WAIT_FOR_EXECUTED_GTID_SET('{}', 60) AS late", set.text("it"));
        assert_eq!(self.root().await.row(&wait).await.unwrap().text("late"), "0");
    }

    pub(super) fn process(&self) -> Option<Process> {
        self.engine.process().unwrap()
    }

    pub(super) fn signal(&self, signal: Signal) {
        kill_process(self.process().unwrap().pid, signal).unwrap();
    }

    pub(super) async fn crash(&self) {
        self.process().unwrap().kill().await.unwrap();
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.directory.disable_cleanup(true);
            println!("kept: {}", self.directory.path().display());
            let log = fs::read_to_string(self.directory.path().join("log.err"));
            eprintln!("{}", log.unwrap_or_default());
        }
        if let Ok(Some(process)) = self.engine.process() {
            kill_process(process.pid, Signal::KILL).ok();
        }
    }
}

fn engine(settings: MysqlSettings, directory: &Path) -> Mysql {
    let plane = PlaneName::new("east").unwrap();
    Mysql::new(settings, EngineContext { plane, directory: directory.to_owned() })
}

/// Returns certificates and an initialized data directory, shared by the tests that run now. The
/// user has exactly the privileges that the guide grants.
fn template() -> Arc<TempDir> {
    static SHARED: Mutex<Weak<TempDir>> = Mutex::new(Weak::new());
    let mut shared = SHARED.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(template) = shared.upgrade() {
        return template;
    }
    let template = Arc::new(TempDir::new().unwrap());
    let root = template.path();
    let certificate = |name: &str, options: &str| {
        let arguments = format!(
            "req -x509 -newkey rsa:2048 -nodes -keyout {name}.key -out {name}.crt {options}"
        );
        run(Command::new("openssl").current_dir(root).args(arguments.split(' ')));
    };
    certificate("ca", "-subj /CN=ca");
    certificate(
        "server",
        "-subj /CN=db -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE \
         -addext subjectAltName=IP:127.0.0.1",
    );
    let guide = fs::read_to_string(GUIDE).unwrap();
    let grants = guide.lines().map(str::trim).filter(|line| line.starts_with("GRANT "));
    let user = format!("CREATE USER biplane IDENTIFIED BY {};", quote(PASSWORD));
    let script: Vec<_> = ["SET NAMES utf8mb4;", &user].into_iter().chain(grants).collect();
    fs::write(root.join("init.sql"), script.join("\n")).unwrap();
    run(Command::new(mysqld())
        .args(["--no-defaults", "--initialize-insecure"])
        .args(SMALL)
        .arg(format!("--datadir={}/data", root.display()))
        .arg(format!("--init-file={}/init.sql", root.display())));
    fs::remove_file(root.join("data/auto.cnf")).unwrap();
    *shared = Arc::downgrade(&template);
    template
}

fn mysqld() -> PathBuf {
    let path = std::env::var_os("PATH").unwrap();
    let found = std::env::split_paths(&path).map(|it| it.join("mysqld")).find(|it| it.is_file());
    found.expect("mysqld is in PATH").canonicalize().unwrap()
}

fn run(command: &mut Command) {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
}
