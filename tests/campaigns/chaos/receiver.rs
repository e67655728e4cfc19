//! The webhook that receives alarms. It rejects one message, including all its retries, and accepts
//! the others.

use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use biplane_harness::network::Host;
use serde_json::Value;

/// Timeout for reading a request.
const READ_TIMEOUT: Duration = Duration::from_secs(3);
/// The rejected message is one of the first `REJECT_AMONG_FIRST` distinct messages.
const REJECT_AMONG_FIRST: u64 = 4;

/// The ids of the messages that the webhook accepted or rejected.
#[derive(Debug, Default)]
struct ReceivedIds {
    taken: BTreeSet<String>,
    refused: Option<String>,
}

#[derive(Debug)]
pub(crate) struct Receiver(Arc<Mutex<ReceivedIds>>);

/// Returns the webhook's address, which is on the clients' host.
pub(crate) fn address() -> SocketAddr {
    (Host::Client.address(), 9_100).into()
}

impl Receiver {
    /// Starts the webhook in this thread's network namespace. The seed selects the message to
    /// reject.
    pub(crate) fn start(seed: u64) -> Result<Self, String> {
        let listener = TcpListener::bind(address()).map_err(|error| format!("webhook: {error}"))?;
        let received = Arc::new(Mutex::new(ReceivedIds::default()));
        let all = Arc::clone(&received);
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let received = Arc::clone(&all);
                std::thread::spawn(move || answer(stream, &received, seed % REJECT_AMONG_FIRST));
            }
        });
        Ok(Self(received))
    }

    /// Checks that every alarm event reached the webhook, except for those that a `site-lost` alarm
    /// suppresses (see `LostSites`). The error lists the missing events.
    pub(crate) fn missing(&self, events: &Value) -> Result<(), String> {
        let received = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let reported =
            |id: &str| received.taken.contains(id) || received.refused.as_deref() == Some(id);
        let alarms = events.as_array().into_iter().flatten();
        let alarms = alarms.filter(|event| event["kind"] == "alarm" && !is_update(event));
        let mut sites = LostSites::default();
        let missing: Vec<String> = alarms
            .filter(|event| !sites.covers(event["text"].as_str().unwrap_or_default()))
            .filter(|event| !event["id"].as_str().is_some_and(reported))
            .map(|event| format!("{}: {}", event["id"], event["text"]))
            .collect();
        if missing.is_empty() {
            return Ok(());
        }
        let refused = received.refused.as_deref().unwrap_or("none");
        Err(format!("the webhook, which refused {refused}, was not told {}", missing.join("; ")))
    }
}

/// Returns whether an event, such as `a7-0 lasts: …`, updates an incident. Only chats and pagers get
/// those: the webhook has had the alarm itself.
fn is_update(event: &Value) -> bool {
    event["text"].as_str().and_then(|text| text.split(' ').nth(1)) == Some("lasts:")
}

fn answer(mut stream: TcpStream, received: &Mutex<ReceivedIds>, refuses: u64) {
    let Some(message) = read(&stream) else { return };
    let mut received = received.lock().unwrap_or_else(PoisonError::into_inner);
    let status = match message["id"].as_str() {
        Some(id) if received.refused.as_deref() == Some(id) => "400 Bad Request",
        Some(id) if received.refused.is_none() && received.taken.len() as u64 == refuses => {
            received.refused = Some(id.to_owned());
            "400 Bad Request"
        }
        Some(id) => {
            received.taken.insert(id.to_owned());
            "204 No Content"
        }
        // The messages of the heartbeat alert have no id.
        None => "204 No Content",
    };
    drop(received);
    let _ = write!(stream, "HTTP/1.1 {status}\r\nconnection: close\r\n\r\n");
}

fn read(stream: &TcpStream) -> Option<Value> {
    stream.set_read_timeout(Some(READ_TIMEOUT)).ok()?;
    let mut reader = BufReader::new(stream);
    let mut length = 0;
    loop {
        let mut line = String::new();
        reader.read_line(&mut line).ok()?;
        let line = line.trim().to_ascii_lowercase();
        if line.is_empty() {
            break;
        }
        if let Some(bytes) = line.strip_prefix("content-length:") {
            length = bytes.trim().parse().ok()?;
        }
    }
    let mut body = vec![0; length];
    reader.read_exact(&mut body).ok()?;
    serde_json::from_slice(&body).ok()
}

/// Tracks which alarms are suppressed. While a `site-lost` alarm is open, the cluster sends no
/// notifications for alarms that result from the loss of a site, such as `member-lost`.
#[derive(Debug, Default)]
struct LostSites {
    open: BTreeSet<String>,
    covered: BTreeSet<String>,
}

impl LostSites {
    /// Processes the next event, such as `a7-0 member-lost: …`. Returns `true` if it need not be
    /// delivered to receivers.
    fn covers(&mut self, event: &str) -> bool {
        let mut words = event.split(' ');
        let (id, kind) = (words.next().unwrap_or_default(), words.next().unwrap_or_default());
        let explained =
            ["member-lost:", "dns-behind:", "standby:", "ask:", "held:"].contains(&kind);
        if kind == "site-lost:" {
            self.open.insert(id.to_owned());
        } else if kind == "site-lost" {
            self.open.remove(id);
        } else if explained && !self.open.is_empty() {
            self.covered.insert(id.to_owned());
        } else if explained {
            self.covered.remove(id);
        }
        self.covered.contains(id)
    }
}
