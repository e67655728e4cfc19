//! An agent that holds the floating address while it holds a key in etcd, as Patroni with
//! vip-manager does.
//!
//! The key is attached to a lease, which the holder renews in each cycle. An agent that cannot
//! renew, or whose service fails, removes the address. An agent without the key tries to take it in
//! each cycle, and immediately when the key is deleted.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::process::Command;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::{sleep, spawn};
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::addresses::hold;
use super::clients::PORT;
use super::network::Host;

/// The port on which etcd serves clients.
pub(crate) const CLIENTS: u16 = 2379;
/// The key `/leader`, in the base64 that etcd's JSON API requires.
const KEY: &str = "L2xlYWRlcg==";
/// The lease's TTL in seconds. etcd grants no shorter one with its default election timeout.
const LEASE: u64 = 2;
/// The length of one cycle.
const TURN: Duration = Duration::from_millis(300);
/// Timeout for a request including its retries, which allows three attempts.
const TRIES: Duration = Duration::from_millis(950);
/// Timeout for one attempt, and for one check of the service.
const ATTEMPT_TIMEOUT: Duration = Duration::from_millis(300);

#[derive(Debug, Default)]
struct Agent {
    name: String,
    /// The etcd member that responded last.
    member: u8,
    lease: Option<Value>,
    holds: bool,
}

/// Runs the agent until the process is killed.
pub(crate) fn play(name: &str) {
    let woken = watch();
    let mut agent = Agent { name: name.to_owned(), ..Agent::default() };
    loop {
        let began = Instant::now();
        if let Err(why) = agent.turn(serves()) {
            eprintln!("{name}: {why}");
            agent.lease = None;
            agent.hold(false);
        }
        let _ = woken.recv_timeout(TURN.saturating_sub(began.elapsed()));
    }
}

impl Agent {
    fn turn(&mut self, serves: bool) -> Result<(), String> {
        if !serves {
            self.hold(false);
            return match self.lease.take() {
                Some(lease) => self.ask("lease/revoke", &json!({ "ID": lease })).map(|_| ()),
                None => Ok(()),
            };
        }
        let lease = match self.lease.clone() {
            Some(lease) => self.renewed(lease)?,
            None => self.ask("lease/grant", &json!({ "TTL": LEASE }))?["ID"].clone(),
        };
        self.lease = Some(lease.clone());
        if self.holds {
            return Ok(());
        }
        let taken = self.ask(
            "kv/txn",
            &json!({
                "compare": [{ "key": KEY, "target": "CREATE", "create_revision": "0" }],
                "success": [{ "request_put": { "key": KEY, "lease": lease } }],
            }),
        )?;
        if taken["succeeded"] == true {
            self.hold(true);
        }
        Ok(())
    }

    fn renewed(&mut self, lease: Value) -> Result<Value, String> {
        let renewed = self.ask("lease/keepalive", &json!({ "ID": lease }))?;
        // etcd encodes 64-bit numbers as strings.
        let left = renewed["result"]["TTL"].as_str().and_then(|left| left.parse::<i64>().ok());
        if left.is_some_and(|left| left > 0) { Ok(lease) } else { Err(format!("{renewed}")) }
    }

    /// Adds or removes the floating address.
    fn hold(&mut self, holds: bool) {
        if self.holds == holds {
            return;
        }
        self.holds = holds;
        hold(|program| Command::new(program), holds);
        eprintln!("{}: holds the address: {holds}", self.name);
    }

    /// Sends a request to one etcd member after the other, until one responds.
    fn ask(&mut self, what: &str, body: &Value) -> Result<Value, String> {
        let began = Instant::now();
        loop {
            let answer = post(self.member, what, body).and_then(|mut stream| {
                let mut text = String::new();
                stream.read_to_string(&mut text)?;
                Ok(text)
            });
            let why = match answer {
                Ok(text) if text.contains(" 200 OK\r\n") => {
                    let (_, body) = text.split_once("\r\n\r\n").unwrap_or_default();
                    return serde_json::from_str(body).map_err(|error| format!("{error}: {body}"));
                }
                Ok(text) => text,
                Err(error) => error.to_string(),
            };
            if began.elapsed() + ATTEMPT_TIMEOUT > TRIES {
                return Err(format!("{what}: {why}"));
            }
            self.member = (self.member + 1) % 3;
            sleep(Duration::from_millis(20));
        }
    }
}

/// Sends a request with HTTP/1.0, so that the end of the connection marks the end of the response.
fn post(member: u8, what: &str, body: &Value) -> std::io::Result<TcpStream> {
    let member = SocketAddr::from((Host::Node(member).address(), CLIENTS));
    let (mut stream, body) =
        (TcpStream::connect_timeout(&member, ATTEMPT_TIMEOUT)?, body.to_string());
    stream.set_read_timeout(Some(ATTEMPT_TIMEOUT))?;
    let length = body.len();
    write!(stream, "POST /v3/{what} HTTP/1.0\r\ncontent-length: {length}\r\n\r\n{body}")?;
    Ok(stream)
}

/// Returns whether this plane's service responds.
fn serves() -> bool {
    let ask = || -> std::io::Result<bool> {
        let service = SocketAddr::from((Ipv4Addr::LOCALHOST, PORT));
        let mut stream = TcpStream::connect_timeout(&service, ATTEMPT_TIMEOUT)?;
        stream.set_read_timeout(Some(ATTEMPT_TIMEOUT))?;
        stream.write_all(b"GET /health HTTP/1.1\r\nhost: shop\r\n\r\n")?;
        let mut text = String::new();
        stream.read_to_string(&mut text)?;
        Ok(text.contains(" 200 "))
    };
    ask().unwrap_or(false)
}

/// Returns a channel that signals each deletion of the key.
fn watch() -> Receiver<()> {
    let (gone, woken) = sync_channel(1);
    spawn(move || {
        for member in (0..3).cycle() {
            let _ = follow(member, &gone);
            sleep(Duration::from_millis(100));
        }
    });
    woken
}

fn follow(member: u8, gone: &SyncSender<()>) -> std::io::Result<()> {
    let stream = post(member, "watch", &json!({ "create_request": { "key": KEY } }))?;
    // The watch is silent while nothing changes.
    stream.set_read_timeout(Some(Duration::from_secs(10)))?;
    for line in BufReader::new(stream).lines() {
        if line?.contains("\"type\":\"DELETE\"") {
            // One pending signal is enough.
            let _ = gone.try_send(());
        }
    }
    Ok(())
}
