//! Runs `nft`. A call returns only after the process has exited, so none of its effects can come
//! later.

use std::path::PathBuf;
use std::process::Stdio;

use biplane_net::program::command;
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::io::{
    AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWriteExt as _, BufReader,
};
use tokio::process::Child;

use super::limits::{NFT_OUTPUT_BYTES, NFT_TIMEOUT};

/// The path of the `nft` program.
#[derive(Clone, Debug)]
pub(super) struct Nft(pub(super) PathBuf);

impl Nft {
    /// Applies a transaction atomically.
    ///
    /// # Errors
    /// Returns a message. If `nft` was killed, it is unknown whether the transaction was applied.
    pub(super) async fn apply(&self, text: &str) -> Result<(), String> {
        self.run(&["-f", "-"], text, "").await.map(|_| ())
    }

    /// Lists the `inet` tables whose names begin with `prefix`. The tables of other programs do not
    /// count towards the output limit, however many there are.
    ///
    /// # Errors
    /// Returns a message if `nft` fails.
    pub(super) async fn tables(&self, prefix: &str) -> Result<String, String> {
        self.run(&["list", "tables", "inet"], "", &format!("table inet {prefix}")).await
    }

    /// Lists a set of an `inet` table as JSON.
    ///
    /// # Errors
    /// Returns a message if `nft` fails.
    pub(super) async fn set(&self, table: &str, set: &str) -> Result<String, String> {
        self.run(&["-j", "list", "set", "inet", table, set], "", "").await
    }

    /// Runs `nft`, and returns the lines of its output that begin with `wanted`.
    async fn run(&self, words: &[&str], input: &str, wanted: &str) -> Result<String, String> {
        let fault = |why: String| format!("{}: {why}", self.0.display());
        let mut child = command(&self.0)
            .args(words)
            .current_dir("/")
            .stdin(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .map_err(|error| fault(error.to_string()))?;
        let group = child.id().and_then(|id| i32::try_from(id).ok()).and_then(Pid::from_raw);
        let talked = tokio::time::timeout(NFT_TIMEOUT, talk(&mut child, input, wanted)).await;
        if talked.is_err()
            && let Some(group) = group
        {
            // The process may have exited already.
            let _ = kill_process_group(group, Signal::KILL);
        }
        // Wait without a timeout: a process that is not known to have exited may still change the
        // rules.
        let status = child.wait().await.map_err(|error| fault(error.to_string()))?;
        match talked {
            Err(_) => Err(fault(format!("it took longer than {NFT_TIMEOUT:?}, and was killed"))),
            Ok((printed, _)) if status.success() => Ok(printed),
            Ok((_, complained)) => Err(fault(format!("{status}: {}", complained.trim()))),
        }
    }
}

/// Writes `input` to the child. Once it has exited, returns the lines of its standard output that
/// begin with `wanted`, and its standard error.
async fn talk(child: &mut Child, input: &str, wanted: &str) -> (String, String) {
    let stdin = child.stdin.take();
    let stdout = child.stdout.take();
    let stderr = child.stderr.take();
    let give = async move {
        if let Some(mut stdin) = stdin {
            // If `nft` does not read all of its input, its own error output says why.
            let _ = stdin.write_all(input.as_bytes()).await;
        }
    };
    let (_, printed, complained) = tokio::join!(give, read(stdout, wanted), read(stderr, ""));
    let _ = child.wait().await;
    (printed, complained)
}

/// Returns the lines that begin with `wanted`, up to [`NFT_OUTPUT_BYTES`]. Reads the pipe to its
/// end, because closing it earlier would kill `nft` with SIGPIPE.
async fn read(from: Option<impl AsyncRead + Unpin>, wanted: &str) -> String {
    let Some(mut from) = from.map(BufReader::new) else { return String::new() };
    let most = u64::try_from(NFT_OUTPUT_BYTES).unwrap_or(u64::MAX);
    let (mut kept, mut line) = (Vec::new(), Vec::new());
    while let Ok(1..) = (&mut from).take(most).read_until(b'\n', &mut line).await {
        if line.starts_with(wanted.as_bytes()) {
            kept.append(&mut line);
            kept.truncate(NFT_OUTPUT_BYTES);
        }
        line.clear();
    }
    String::from_utf8_lossy(&kept).into_owned()
}
