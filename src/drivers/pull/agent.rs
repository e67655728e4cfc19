//! HAProxy's `agent-check`: HAProxy sends `GROUP/PLANE` and receives the state and weight of that
//! server.
//!
//! Only an agent reply can undo what an earlier reply has set, so each reply states the whole
//! state. HAProxy ignores text after `#`, so a reply that starts with `#` changes nothing.
//!
//! HAProxy's operator and agent replies set the same administrative state, so `ready` and `drain`
//! also end an operator's maintenance. With [`KEEP_MAINT`], replies use only the weight and the
//! operational state. That is not the default, because a server that is configured as `disabled`,
//! or that an earlier reply has drained, gets no users until a reply says `ready`.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::limits::{LINE_BYTES, LINE_PAUSE, REQUEST_WAIT};
use super::server::{Interfaces, NO_ROUTES, Outcome, STALE, ServedRoutes};

/// The word after `GROUP/PLANE` that asks for replies without an administrative state.
const KEEP_MAINT: &str = "keep-maint";

/// Serves one connection: reads a line and replies.
pub(super) async fn converse(interfaces: Arc<Interfaces>, mut stream: TcpStream) {
    let line = read_line(&mut stream).await;
    // A TCP health check connects and sends nothing.
    if line.is_empty() {
        let _ = stream.write_all(b"#expected GROUP/PLANE: set agent-send\n").await;
        return;
    }
    let known = interfaces.known().await;
    let (outcome, reply) = answer(known.as_ref(), &line, interfaces.overlap, Instant::now());
    outcome.count("agent-check");
    // HAProxy polls again if the reply is lost.
    let _ = stream.write_all(format!("{reply}\n").as_bytes()).await;
}

/// Reads the first line, or the text received so far if the client pauses.
async fn read_line(stream: &mut TcpStream) -> String {
    let mut line = [0; LINE_BYTES];
    let mut len = 0;
    let mut wait = REQUEST_WAIT;
    while len < LINE_BYTES
        && !line[..len].contains(&b'\n')
        && let Ok(Ok(more @ 1..)) = timeout(wait, stream.read(&mut line[len..])).await
    {
        (len, wait) = (len + more, LINE_PAUSE);
    }
    String::from_utf8_lossy(&line[..len]).lines().next().unwrap_or_default().to_owned()
}

/// Returns the reply to a request line, without a line break.
pub(super) fn answer(
    known: Option<&ServedRoutes>,
    line: &str,
    overlap: Duration,
    now: Instant,
) -> (Outcome, String) {
    let table = match known {
        None => return (Outcome::Withheld, format!("#{NO_ROUTES}")),
        Some(ServedRoutes { stale: Some(_), .. }) => {
            return (Outcome::Withheld, format!("#{STALE}"));
        }
        Some(known) => &known.table,
    };
    let (path, keeps_maint) = match line.trim().rsplit_once(char::is_whitespace) {
        Some((path, word)) if word.eq_ignore_ascii_case(KEEP_MAINT) => (path, true),
        _ => (line, false),
    };
    let (ready, idle) = if keeps_maint { ("up", "up 0%") } else { ("up ready", "up drain") };
    let (name, group, plane) = match table.find(path) {
        Ok(found) => found,
        Err(why) => return (Outcome::Invalid, format!("#{why}")),
    };
    let just_moved = table.moved.get(name).is_some_and(|at| now.duration_since(*at) < overlap);
    let state = match group.weight(plane) {
        0 if group.lease.is_some() => "down".to_owned(),
        // HAProxy polls each server on its own schedule. Keep the old plane up for a while, or
        // HAProxy could mark it as down before it learns that the new one is up.
        0 if just_moved => format!("{ready} 1%"),
        0 if group.cut => "down".to_owned(),
        0 => idle.to_owned(),
        weight => format!("{ready} {weight}%"),
    };
    (Outcome::Answered, format!("{state} #epoch {}", group.route.epoch))
}
