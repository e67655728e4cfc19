//! Tests `agent-check` against a real HAProxy whose operator sets servers to maintenance.

use std::path::PathBuf;

use tokio::net::UnixStream;
use tokio::process::{Child, Command};

use super::*;

/// An HAProxy with the backends `default` and `kept`. Only `kept` asks with `keep-maint`.
struct Haproxy {
    _process: Child,
    socket: PathBuf,
    _dir: tempfile::TempDir,
}

impl Haproxy {
    fn start(agent: SocketAddr) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let socket = dir.path().join("admin.sock");
        let mut text = format!(
            "global\nnbthread 1\nmaxconn 20\nstats socket {} level admin\n\
             defaults\ntimeout connect 5s\ntimeout client 5s\ntimeout server 5s\n",
            socket.display()
        );
        for (backend, word) in [("default", ""), ("kept", " keep-maint")] {
            text += &format!("listen {backend}\nbind {}/{backend}.sock\n", dir.path().display());
            for plane in ["east", "west"] {
                text += &format!(
                    "server {plane} {agent} weight 100 agent-check agent-port {} agent-inter 200ms \
                     agent-send \"shop/{plane}{word}\\n\"\n",
                    agent.port()
                );
            }
        }
        let file = dir.path().join("haproxy.cfg");
        std::fs::write(&file, text).unwrap();
        let mut command = Command::new("haproxy");
        command.args(["-db", "-q", "-f"]).arg(file).kill_on_drop(true);
        Self { _process: command.spawn().expect("haproxy is installed"), socket, _dir: dir }
    }

    async fn run(&self, command: &str) -> std::io::Result<String> {
        let mut stream = UnixStream::connect(&self.socket).await?;
        stream.write_all(format!("{command}\n").as_bytes()).await?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await?;
        Ok(answer)
    }

    /// Waits until east and west of `backend` have these weights and administrative states.
    async fn wait_for(&self, backend: &str, due: [&str; 2]) {
        let began = Instant::now();
        loop {
            let table = self.run(&format!("show servers state {backend}")).await;
            let table = table.unwrap_or_default();
            let state = |line: &str| {
                let columns: Vec<&str> = line.split(' ').collect();
                let admin = match *columns.get(6)? {
                    "0" => "ready",
                    "1" => "maint",
                    "8" => "drain",
                    other => other,
                };
                Some(format!("{admin} {}", columns.get(7)?))
            };
            let servers = table.lines().filter(|line| !line.starts_with('#'));
            if servers.filter_map(state).eq(due) {
                return;
            }
            assert!(began.elapsed() < Duration::from_secs(20), "not {due:?}: {table}");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
}

#[tokio::test]
#[ignore = "needs haproxy"]
async fn maintenance_survives_switchovers_only_with_keep_maint() {
    let (sender, agent) = agent_listener(snapshot("east", Standing::Current), true).await;
    let refresher = sender.clone();
    // A snapshot that is not refreshed counts as a suspension of the controller.
    tokio::spawn(async move {
        loop {
            refresher.send_modify(|snapshot| snapshot.taken = Instant::now());
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    });
    let haproxy = Haproxy::start(agent);
    haproxy.wait_for("kept", ["ready 100", "ready 0"]).await;
    haproxy.wait_for("default", ["ready 100", "drain 100"]).await;
    for backend in ["default", "kept"] {
        haproxy.run(&format!("set server {backend}/east state maint")).await.unwrap();
    }
    haproxy.wait_for("default", ["ready 100", "drain 100"]).await;

    sender.send_replace(snapshot("west", Standing::Current));
    haproxy.wait_for("kept", ["maint 0", "ready 100"]).await;
    sender.send_replace(snapshot("east", Standing::Current));
    haproxy.wait_for("kept", ["maint 100", "ready 0"]).await;
    haproxy.run("set server kept/east state ready").await.unwrap();
    haproxy.wait_for("kept", ["ready 100", "ready 0"]).await;
}
