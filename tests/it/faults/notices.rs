//! Tests notifications: a rejected message blocks no others, each receiver gets its own format, and
//! reports put current problems before past ones.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Instant;

use serde_json::Value;

use crate::evidence::TestDir;
use crate::hostile::wire::{connect, exchange};
use crate::process::{Running, until};
use crate::world::{EAST, LIMIT, NODES, WEST, World};

/// A webhook server with several paths. It passes on each accepted message with its path.
pub(super) struct Receivers {
    pub(super) address: SocketAddr,
    pub(super) taken: Receiver<(String, Value)>,
}

/// Reads one request, and returns its path and JSON body.
fn request(stream: &mut TcpStream) -> Option<(String, Value)> {
    let (mut bytes, mut text) = ([0; 4096], Vec::new());
    loop {
        let whole = String::from_utf8_lossy(&text).into_owned();
        if let Some((head, body)) = whole.split_once("\r\n\r\n") {
            let length = head.to_lowercase();
            let length = length.split("content-length: ").nth(1)?.lines().next()?.parse().ok()?;
            if body.len() >= length {
                let path = head.split(' ').nth(1)?.to_owned();
                return Some((path, serde_json::from_str(body).expect("JSON")));
            }
        }
        match stream.read(&mut bytes).ok()? {
            0 => return None,
            read => text.extend_from_slice(&bytes[..read]),
        }
    }
}

impl Receivers {
    /// Starts the server. `takes` decides whether a path accepts a message, and a rejected message
    /// gets status 400.
    pub(super) fn start(takes: fn(&str, &Value) -> bool) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let (sender, taken) = channel();
        std::thread::spawn(move || {
            for mut stream in listener.incoming().map_while(Result::ok) {
                let Some((path, message)) = request(&mut stream) else { continue };
                let takes = takes(&path, &message);
                let status = if takes { "204 Thanks" } else { "400 No" };
                // The sender may have disconnected already.
                let _ = write!(stream, "HTTP/1.1 {status}\r\ncontent-length: 0\r\n\r\n");
                if takes && sender.send((path, message)).is_err() {
                    return;
                }
            }
        });
        Self { address, taken }
    }

    /// Waits for an accepted message that matches `is`.
    fn take(&self, what: &str, is: impl Fn(&str, &Value) -> bool) -> Value {
        let (began, mut others) = (Instant::now(), Vec::new());
        while began.elapsed() < LIMIT {
            let Ok((path, message)) = self.taken.recv_timeout(LIMIT) else { break };
            if is(&path, &message) {
                return message;
            }
            others.push((path, message));
        }
        panic!("no {what} among {others:#?}");
    }
}

/// Starts a cluster that notifies these webhooks. Every node has a secret for each.
fn cluster_with_webhooks(hooks: &[(&str, String)], mode: &str) -> World {
    let tables: Vec<String> = hooks
        .iter()
        .map(|(name, url)| format!("\n[notify.{name}]\nwebhook = \"{url}\"\n"))
        .collect();
    let mode = format!("mode = \"{mode}\"");
    World::steady_of_prepared(
        |text| text.replace("mode = \"auto\"", &mode) + &tables.concat(),
        |world| {
            std::fs::write(world.file("secret"), "a secret of more than sixteen bytes").unwrap();
            for node in NODES {
                let file = world.file(&format!("{node}/controller.toml"));
                let mut text = std::fs::read_to_string(&file).unwrap();
                for (name, _) in hooks {
                    text += &format!("\n[notify.{name}]\nsecret = \"../secret\"\n");
                }
                std::fs::write(&file, text).unwrap();
            }
        },
    )
}

#[test]
fn rejected_webhook_message_does_not_block_later_ones() {
    let receivers = Receivers::start(|_, message| message["kind"] != "held");
    let mut world =
        cluster_with_webhooks(&[("pager", format!("http://{}/", receivers.address))], "auto");
    world.kill_plane(WEST);
    world.kill_plane(EAST);
    let reported = receivers.take("later alarm", |_, message| message["kind"] == "notify");
    let text = reported["text"].as_str().unwrap_or_default();
    assert!(text.contains("`pager` refused a message") && text.contains("status 400"), "{text}");
    // The report starts with the current problem, even though there was no switchover.
    let (code, output) = world.biplane(&["report"]);
    let now = output.split_once("Outage of shop").map_or("", |(before, _)| before);
    assert!(code == Some(0) && now.contains("shop is unhealthy now: "), "{output}");
    assert!(
        output.contains("Why there is no failover: ") && output.contains("\nNext step: "),
        "{output}"
    );
}

#[test]
fn failover_notifies_start_and_end_and_chat_formats_are_accepted() {
    let receivers = Receivers::start(|path, message| match path {
        "/slack" => message["text"].is_string(),
        "/discord" => message["content"].is_string(),
        _ => true,
    });
    let at = |path: &str| format!("http://{}{path}", receivers.address);
    let hooks = [("pager", at("/pager")), ("slack", at("/slack")), ("discord", at("/discord"))];
    let mut world = cluster_with_webhooks(&hooks, "auto");
    world.kill_plane(EAST);
    world.wait_for_users_on(WEST);
    let of = |path: &'static str, phase: &'static str| {
        receivers.take(phase, move |at, message| {
            at == path && message["kind"] == "failover" && message["phase"] == phase
        })
    };
    let text = of("/pager", "raised")["text"].to_string();
    assert!(text.contains("shop fails over from east to west: "), "{text}");
    assert!(text.contains(" down on east ("), "{text}");
    let text = of("/pager", "cleared")["text"].to_string();
    assert!(text.contains("shop has moved from east to west, and is served there, "), "{text}");
    let node = world.file(&format!("{}/controller.toml", NODES[0]));
    for name in ["slack", "discord"] {
        let (code, output) =
            world.biplane(&["notify", "test", name, "--controller", node.to_str().expect("ASCII")]);
        assert!(code == Some(0) && output.contains("accepted a test alarm"), "{output}");
    }
    // With both planes down, the report puts that before the successful failover.
    world.kill_plane(WEST);
    until(LIMIT, || {
        let (_, output) = world.biplane(&["report"]);
        let first = output.starts_with("shop is unhealthy now: ");
        if first && output.contains("Outage of shop") { Ok(()) } else { Err(output) }
    });
    let (_, output) = world.biplane(&["explain", "last"]);
    assert!(output.starts_with("CRITICAL: shop is "), "{output}");
}

/// Returns the names of the active alerts in a real Alertmanager.
fn active(address: SocketAddr) -> Result<Vec<String>, String> {
    let ask = "GET /api/v2/alerts HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n";
    let stream = connect(address).map_err(|error| error.to_string())?;
    let answer = String::from_utf8_lossy(&exchange(stream, ask.as_bytes())).into_owned();
    let json = answer.lines().find(|line| line.starts_with('[')).ok_or_else(|| answer.clone())?;
    let alerts: Vec<Value> = serde_json::from_str(json).map_err(|error| error.to_string())?;
    let name = |alert: &Value| alert["labels"]["alertname"].as_str().map(str::to_owned);
    Ok(alerts.iter().filter_map(name).collect())
}

/// Starts a real Alertmanager with its files in `dir`, and with these settings of its web server.
fn alertmanager(dir: &Path, web_settings: &str) -> (Running, SocketAddr) {
    alertmanager_with(
        dir,
        "route: { receiver: nobody }\nreceivers: [{ name: nobody }]\n",
        web_settings,
    )
}

pub(super) fn alertmanager_with(
    dir: &Path,
    settings: &str,
    web_settings: &str,
) -> (Running, SocketAddr) {
    const PROGRAM: &str = "prometheus-alertmanager";
    crate::process::require_programs(&[PROGRAM]);
    let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let (file, web_file) = (dir.join("alertmanager.yml"), dir.join("web.yml"));
    std::fs::write(&file, settings).unwrap();
    std::fs::write(&web_file, web_settings).unwrap();
    // `--pdeathsig` kills Alertmanager with the thread that started it, even if the tests are
    // killed.
    let mut command = Command::new("setpriv");
    command
        .args(["--pdeathsig", "KILL", PROGRAM, "--config.file"])
        .arg(&file)
        .arg(format!("--web.config.file={}", web_file.display()))
        .arg(format!("--storage.path={}", dir.display()))
        .arg(format!("--web.listen-address={address}"))
        .arg("--cluster.listen-address=")
        .stdout(Stdio::null());
    let process = Running::start(&mut command);
    until(LIMIT, || TcpStream::connect(address).map(drop).map_err(|error| error.to_string()));
    (process, address)
}

#[test]
#[ignore = "needs prometheus-alertmanager"]
fn real_alertmanager_with_basic_authentication_accepts_only_the_right_password() {
    // The bcrypt hash of "open sesame".
    const USERS: &str = "basic_auth_users: { biplane: '$2b$04$lD7DbqZvxUUZEAyg64DrgubDGbKwaohexf6XxG13vNMlb/gmmgqFe' }";
    let dir = TestDir::new();
    let (_alertmanager, address) = alertmanager(dir.path(), USERS);
    let receiver = format!("\n[notify.am]\nwebhook = 'http://{address}/api/v2/alerts'\n");
    let world = World::steady_of(|text| text + &receiver);
    let node = world.file("a/controller.toml");
    let login = "[notify.am]\nbasic_auth = { user = 'biplane', password = { file = 'password' } }";
    writeln!(std::fs::File::options().append(true).open(&node).unwrap(), "{login}").unwrap();
    for (password, exit, words) in [("wrong", 1, "401"), ("open sesame\r\n", 0, "accepted")] {
        std::fs::write(world.file("a/password"), password).unwrap();
        let (code, output) =
            world.biplane(&["notify", "test", "am", "--controller", node.to_str().unwrap()]);
        assert!(code == Some(exit) && output.contains(words), "{output}");
    }
}

#[test]
#[ignore = "needs prometheus-alertmanager"]
fn real_alertmanager_receives_alarm_and_its_resolution() {
    let dir = TestDir::new();
    let (_alertmanager, address) = alertmanager(dir.path(), "{}");
    until(LIMIT, || active(address).map(drop));
    let url = format!("http://{address}/api/v2/alerts");
    let mut world = cluster_with_webhooks(&[("alertmanager", url)], "ask");
    world.kill_plane(EAST);
    let has = |name: &str| active(address).map(|all| all.iter().any(|known| known == name));
    until(LIMIT, || if has("BiplaneAsk")? { Ok(()) } else { Err("it is silent".to_owned()) });
    world.start_plane(EAST);
    until(LIMIT, || if has("BiplaneAsk")? { Err("it stands".to_owned()) } else { Ok(()) });
}
