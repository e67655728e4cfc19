//! Two sites with real Patroni, etcd and PostgreSQL, on loopback addresses that no other test uses.

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use biplane_model::{Address, DatabaseRole, DatabaseState, MaxLoss, PlaneName};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use crate::patroni::server::Server;
use crate::patroni::{Patroni, PatroniSettings};
use crate::{Engine as _, EngineContext, Login, Tls, Topology};

const PORT: u16 = 15432;
const PASSWORD: &str = "it's a secret";

pub(super) async fn until<T>(what: &str, mut attempt: impl AsyncFnMut() -> Option<T>) -> T {
    let began = Instant::now();
    loop {
        if let Some(value) = attempt().await {
            println!("{:?} until {what}", began.elapsed());
            return value;
        }
        assert!(began.elapsed() < Duration::from_secs(120), "waited too long until {what}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

pub(super) fn shell(directory: &Path, script: &str) -> bool {
    let mut command = Command::new("sh");
    command.args(["-c", script]).current_dir(directory).output().unwrap().status.success()
}

pub(super) struct Lab {
    pub(super) east: Site,
    pub(super) west: Site,
    etcd: Child,
    directory: TempDir,
}

pub(super) struct Site {
    pub(super) engine: Patroni,
    pub(super) topology: Topology,
    hosts: Vec<String>,
    directory: PathBuf,
    /// The member to which the site's endpoint leads. A change ends all connections.
    route: watch::Sender<Option<String>>,
}

impl Lab {
    /// Starts east as the primary with `members` members, and west with one, in 127.52.`net`.0/24.
    pub(super) async fn start(net: u8, members: u8, tls: bool) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path();
        let host = |last: u8| format!("127.52.{net}.{last}");
        std::fs::write(path.join("password"), PASSWORD).unwrap();
        let names = [10, 11, 20, 100, 200].map(|last| format!("IP:{}", host(last))).join(",");
        let certificate = format!(
            "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=lab \
             -addext subjectAltName={names} -addext basicConstraints=CA:FALSE \
             -keyout key -out cert && chown -R postgres ."
        );
        assert!(shell(path, &certificate), "needs root, openssl and the user postgres");
        let (clients, peers) =
            (format!("http://{}:12379", host(1)), format!("http://{}:12380", host(1)));
        let etcd = Command::new("etcd")
            .args(["--listen-client-urls", &clients, "--advertise-client-urls", &clients])
            .args(["--listen-peer-urls", &peers, "--unsafe-no-fsync"])
            .current_dir(path)
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let east_hosts = (10..10 + members).map(host).collect();
        let east = Site::new(path, "east", east_hosts, [host(100), host(200)], tls).await;
        let west = Site::new(path, "west", vec![host(20)], [host(200), host(100)], tls).await;
        east.configure("east", &clients, &Value::Null, tls);
        west.configure("west", &clients, &json!({ "host": host(100), "port": PORT }), tls);
        let lab = Self { east, west, etcd, directory };
        until("etcd listens", async || TcpStream::connect((host(1), 12379)).await.ok()).await;
        lab.east.boot(0);
        lab.east.until_role(DatabaseRole::Primary).await;
        let create = async || lab.east.sql(0, "CREATE TABLE IF NOT EXISTS public.t (n int)").await;
        until("east has a table", async || create().await.then_some(())).await;
        let replicator = "DO $$ BEGIN PERFORM 'replicator'::regrole; END $$";
        until("east is set up", async || lab.east.sql(0, replicator).await.then_some(())).await;
        (1..usize::from(members)).for_each(|member| lab.east.boot(member));
        lab.west.boot(0);
        lab.west.until_it_covers(&lab.east).await;
        lab
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        for site in [&self.east, &self.west] {
            (0..site.hosts.len()).for_each(|member| site.power_off(member));
        }
        self.etcd.kill().and_then(|()| self.etcd.wait()).unwrap();
        if std::thread::panicking() {
            self.directory.disable_cleanup(true);
            println!("kept: {}", self.directory.path().display());
            let mut logs = Command::new("sh");
            logs.args(["-c", "for log in *.log; do echo $log; grep -v 'Lock owner\\|no action' $log | tail -n 40; done"]);
            let logs = logs.current_dir(self.directory.path()).output().unwrap();
            println!("{}", String::from_utf8_lossy(&logs.stdout));
        }
    }
}

fn start_script(host: &str) -> String {
    format!(
        "HOME=$PWD setsid setpriv --reuid=postgres --regid=postgres --clear-groups \
         patroni {host}.yml >> {host}.log 2>&1 & echo $! > {host}.pid"
    )
}

impl Site {
    async fn new(
        directory: &Path,
        name: &str,
        hosts: Vec<String>,
        [own, other]: [String; 2],
        tls: bool,
    ) -> Self {
        let scheme = if tls { "https" } else { "http" };
        let tls = tls.then(|| Tls { ca: directory.join("cert"), client: None });
        let password = Some(directory.join("password"));
        let login = Login { user: "postgres".into(), password, tls: tls.clone() };
        let start = format!("cd {}; {}", directory.display(), start_script(&hosts[0]));
        let settings = PatroniSettings {
            disposable: Vec::new(),
            api: hosts
                .iter()
                .map(|it| biplane_model::Url::parse(&format!("{scheme}://{it}:18008")).unwrap())
                .collect(),
            api_login: Some(login.clone()),
            login,
            api_tls: tls,
            port: PORT,
            config: Some(directory.join(format!("{}.yml", hosts[0]))),
            patronictl: "patronictl".into(),
            start: vec!["/bin/sh".into(), "-c".into(), start],
            bin_dir: None,
        };
        let plane = PlaneName::new(name).unwrap();
        let context = EngineContext { plane, directory: directory.join(name) };
        std::fs::create_dir(&context.directory).unwrap();
        let (route, routes) = watch::channel(Some(hosts[0].clone()));
        tokio::spawn(forward(TcpListener::bind((own.as_str(), PORT)).await.unwrap(), routes));
        let address = |host| Address::try_from(format!("{host}:{PORT}")).unwrap();
        let max_loss = MaxLoss::AtMost(Duration::from_secs(10));
        let topology = Topology {
            own: address(own),
            other: address(other),
            max_loss,
            promotions: Default::default(),
            commits_wait: false,
        };
        let engine = Patroni::new(settings, context);
        Self { engine, topology, hosts, directory: directory.to_owned(), route }
    }

    fn configure(&self, scope: &str, etcd: &str, standby: &Value, tls: bool) {
        let file = |name: &str| self.directory.join(name);
        let versions = std::fs::read_dir("/usr/lib/postgresql").unwrap();
        let bin_dir = versions.map(|it| it.unwrap().path().join("bin")).max();
        let user = |name| json!({ "username": name, "password": PASSWORD });
        for host in &self.hosts {
            let (api, postgres) = (format!("{host}:18008"), format!("{host}:{PORT}"));
            let parameters = json!({
                "unix_socket_directories": "", "fsync": "off", "shared_buffers": "16MB",
                "wal_retrieve_retry_interval": "500ms", "wal_keep_size": "1GB", "ssl": tls,
                "ssl_cert_file": file("cert"), "ssl_key_file": file("key"),
            });
            // The file replaces the agent's answer that the site has lost its lease.
            let pre_promote = format!(
                "sh -c 'test ! -e {scope}.no-lease || ! {{ touch {scope}.asked; sleep 1; }}' /may-act/"
            );
            let mut config = json!({
                "scope": scope, "name": host, "etcd3": { "url": etcd },
                "restapi": { "listen": api, "connect_address": api, "authentication": user("postgres") },
                "bootstrap": {
                    "dcs": { "postgresql": {
                        "use_pg_rewind": scope == "east", "parameters": parameters, "pre_promote": pre_promote,
                    } },
                    "initdb": ["no-sync", { "wal-segsize": "1" }],
                },
                "postgresql": {
                    "listen": postgres, "connect_address": postgres, "bin_dir": bin_dir,
                    "data_dir": file(host), "pgpass": file(&format!("{host}.pass")),
                    "basebackup": [{ "checkpoint": "fast" }, "no-sync"],
                    "pg_hba": ["host all all 127.0.0.0/8 md5", "host replication all 127.0.0.0/8 md5"],
                    "authentication": { "superuser": user("postgres"), "replication": user("replicator") },
                },
            });
            if !standby.is_null() {
                config["bootstrap"]["dcs"]["standby_cluster"] = standby.clone();
            }
            if tls {
                config["restapi"]["certfile"] = json!(file("cert"));
                config["restapi"]["keyfile"] = json!(file("key"));
                config["restapi"]["cafile"] = json!(file("cert"));
            }
            std::fs::write(file(&format!("{host}.yml")), config.to_string()).unwrap();
        }
    }

    pub(super) fn boot(&self, member: usize) {
        assert!(shell(&self.directory, &start_script(&self.hosts[member])));
    }

    pub(super) fn kill_patroni(&self, member: usize) {
        let host = &self.hosts[member];
        shell(&self.directory, &format!("kill -KILL $(cat {host}.pid); rm {host}.pid"));
    }

    pub(super) fn kill_postgres(&self, member: usize) {
        let file = format!("{}/postmaster.pid", self.hosts[member]);
        let script = format!(
            "kill -QUIT $(head -n 1 {file}) && for _ in $(seq 100); do [ -e {file} ] && sleep 0.05; done"
        );
        shell(&self.directory, &script);
    }

    pub(super) fn power_off(&self, member: usize) {
        self.kill_patroni(member);
        self.kill_postgres(member);
    }

    pub(super) fn run(&self, script: &str) {
        assert!(shell(&self.directory, script), "{script}");
    }

    pub(super) fn has_file(&self, name: &str) -> bool {
        self.directory.join(name).exists()
    }

    pub(super) fn host(&self, member: usize) -> &str {
        &self.hosts[member]
    }

    /// Leads the site's endpoint to a member, or cuts it off.
    pub(super) fn route_to(&self, member: Option<usize>) {
        self.route.send_replace(member.map(|member| self.hosts[member].clone()));
    }

    fn server(&self, member: usize) -> Arc<Server> {
        Arc::clone(&self.engine.members()[member].server)
    }

    pub(super) async fn sql(&self, member: usize, statement: &str) -> bool {
        self.server(member).execute(Duration::from_secs(20), statement).await.is_ok()
    }

    pub(super) async fn insert(&self, member: usize) -> bool {
        self.sql(member, "INSERT INTO public.t VALUES (1)").await
    }

    pub(super) async fn rows(&self, member: usize) -> Option<i64> {
        let client = self.server(member).connect().await.ok()?;
        Some(client.query_one("SELECT count(*) FROM public.t", &[]).await.ok()?.get(0))
    }

    pub(super) async fn until_rows(&self, member: usize, rows: i64) {
        let has = async || (self.rows(member).await? == rows).then_some(());
        until(&format!("{} has {rows} rows", self.hosts[member]), has).await;
    }

    pub(super) async fn until_role(&self, role: DatabaseRole) -> DatabaseState {
        let has = |state: &DatabaseState| state.role == role && state.position.is_some();
        until(&format!("it is {role}"), async || Some(self.engine.state().await).filter(has)).await
    }

    pub(super) async fn until_it_covers(&self, source: &Self) {
        let known = async || Some(source.engine.state().await).filter(|it| it.position.is_some());
        let wanted = until("the source has a position", known).await;
        until("the standby covers it", async || {
            let state = self.engine.state().await;
            let covers = state.covers(&wanted.history, wanted.position?);
            (covers && state.role == DatabaseRole::Standby).then_some(())
        })
        .await;
    }

    /// Repeats `fence` until it succeeds, as the agent does.
    pub(super) async fn fence(&self) {
        let fence = async || self.engine.fence().await.inspect_err(|it| println!("{it}")).ok();
        until("the site is fenced", fence).await;
    }

    pub(super) async fn activate(&self) {
        let activate = async || self.engine.activate(&self.topology).await;
        until("it is active", async || activate().await.inspect_err(|it| println!("{it}")).ok())
            .await;
    }

    pub(super) async fn follow(&self, discard: Option<&str>) {
        let follow = async || self.engine.follow(&self.topology, discard).await;
        until("it follows", async || follow().await.inspect_err(|it| println!("{it}")).ok()).await;
    }
}

/// Forwards a site's endpoint to its leader, as a load balancer does.
async fn forward(listener: TcpListener, routes: watch::Receiver<Option<String>>) {
    while let Ok((mut client, _)) = listener.accept().await {
        let mut routes = routes.clone();
        let Some(host) = routes.borrow_and_update().clone() else { continue };
        tokio::spawn(async move {
            let Ok(mut server) = TcpStream::connect((host, PORT)).await else { return };
            tokio::select! {
                _ = tokio::io::copy_bidirectional(&mut client, &mut server) => {}
                _ = routes.changed() => {}
            }
        });
    }
}
