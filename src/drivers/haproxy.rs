//! Atomic updates of a map in a running HAProxy, through its runtime socket.
//!
//! The socket has no status codes: a successful command prints nothing, or the requested data.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use biplane_kernel::driver::{Failure, detail};
use biplane_net::names::Names;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::UnixStream;
use tokio::time::Instant;

use super::limits;
use super::settings::HaproxySocket;
use crate::interface::io_failure;

/// The map that HAProxy loaded from `file`.
pub(super) struct Map<'a> {
    pub(super) socket: &'a HaproxySocket,
    pub(super) file: &'a Path,
    pub(super) names: &'a Names,
    pub(super) timeout: Duration,
}

impl Map<'_> {
    /// Returns whether the map has exactly the entries in `text`.
    pub(super) async fn holds(&self, text: &str) -> Result<bool, Failure> {
        let shown = self.show().await?;
        // Each line begins with the entry's address in memory.
        let found = shown.lines().filter_map(|line| entry(line.split_once(' ')?.1));
        Ok(found.eq(text.lines().filter_map(entry)))
    }

    /// Replaces all entries with those in `text`.
    pub(super) async fn load(&self, text: &str) -> Result<(), Failure> {
        let file = self.file.display();
        let mut chunks: Vec<String> = Vec::new();
        for (key, value) in text.lines().filter_map(entry) {
            let line = format!("{key} {value}\n");
            match chunks.last_mut() {
                Some(last) if last.len() + line.len() <= limits::MAP_CHUNK_BYTES => *last += &line,
                _ => chunks.push(line),
            }
        }
        if chunks.is_empty() {
            return Err(Failure::Invalid(format!("{file} has no entries: correct its template")));
        }
        self.check_level().await?;
        let prepared = self.send_command(&format!("prepare map {file}")).await?;
        let version = prepared.strip_prefix("New version created: ");
        let version: u64 =
            version.and_then(|it| it.parse().ok()).ok_or_else(|| self.refusal(&prepared))?;
        let additions = chunks.iter().map(|chunk| format!("add map @{version} {file} <<\n{chunk}"));
        let commands: Vec<String> =
            additions.chain([format!("commit map @{version} {file}")]).collect();
        for command in commands {
            let answer = self.send_command(&command).await?;
            if !answer.is_empty() {
                return Err(self.refusal(&answer));
            }
        }
        Ok(())
    }

    /// Checks that the socket has level `admin`, that HAProxy uses the map, and that all backends
    /// named in `texts` exist. HAProxy accepts any value, and sends the requests for an unknown
    /// backend to its default backend.
    pub(super) async fn check(&self, texts: &[String]) -> Result<(), Failure> {
        self.check_level().await?;
        self.show().await?;
        let shown = self.send_command("show backend").await?;
        let backends: BTreeSet<&str> = shown.lines().collect();
        let mut named = texts.iter().flat_map(|text| text.lines()).filter_map(entry);
        match named.find(|(_, backend)| !backends.contains(backend)) {
            None => Ok(()),
            Some((_, backend)) => Err(Failure::Invalid(format!(
                "HAProxy has no backend `{}`: add it to haproxy.cfg, or write the names of your backends in the template",
                detail(backend)
            ))),
        }
    }

    async fn check_level(&self) -> Result<(), Failure> {
        match self.send_command("show cli level").await?.as_str() {
            "admin" => Ok(()),
            level @ ("user" | "operator") => Err(Failure::Denied(format!(
                "HAProxy's socket has level {level}: give its `stats socket` line `level admin`"
            ))),
            other => Err(self.refusal(other)),
        }
    }

    async fn show(&self) -> Result<String, Failure> {
        let shown = self.send_command(&format!("show map {}", self.file.display())).await?;
        if shown.is_empty() || shown.starts_with("0x") {
            Ok(shown)
        } else {
            Err(self.refusal(&shown))
        }
    }

    fn refusal(&self, answer: &str) -> Failure {
        if answer.starts_with("Unknown map identifier") {
            let file = self.file.display();
            return Failure::Invalid(format!(
                "HAProxy uses no map {file}: write this exact path in haproxy.cfg, and reload it"
            ));
        }
        Failure::Unknown(format!("HAProxy answered `{}`", detail(answer)))
    }

    async fn send_command(&self, command: &str) -> Result<String, Failure> {
        let answer = match self.socket {
            HaproxySocket::Unix(path) => {
                let doing = format!("connect to HAProxy at {}", path.display());
                let stream = UnixStream::connect(path).await;
                exchange(stream.map_err(|error| io_failure(doing, &error))?, command).await
            }
            HaproxySocket::Tcp(address) => {
                let stream = self.names.reach(address, Instant::now() + self.timeout).await;
                let away = |error| format!("cannot connect to HAProxy at {address}: {error}");
                exchange(stream.map_err(away).map_err(Failure::Unknown)?, command).await
            }
        };
        answer.map_err(|error| io_failure("read HAProxy's answer", &error))
    }
}

async fn exchange(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    command: &str,
) -> std::io::Result<String> {
    stream.write_all(format!("{command}\n").as_bytes()).await?;
    let mut answer = Vec::new();
    // HAProxy prints an address before each entry, so the response is longer than the file.
    stream.take(8 * limits::RENDERED_BYTES as u64).read_to_end(&mut answer).await?;
    // Every response ends with an empty line. If that is missing, HAProxy exited before it
    // responded.
    if answer.last() != Some(&b'\n') {
        return Err(std::io::ErrorKind::UnexpectedEof.into());
    }
    Ok(String::from_utf8_lossy(&answer).trim().to_owned())
}

/// Splits a line of a map file into key and value. Returns `None` for a comment.
fn entry(line: &str) -> Option<(&str, &str)> {
    let (key, value) = line.trim().split_once([' ', '\t'])?;
    (!key.starts_with('#')).then(|| (key, value.trim_start()))
}
