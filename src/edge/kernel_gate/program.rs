//! Runs `nft`. Whoever hears how it ended knows that it has ended: nothing of it comes late.

use std::path::PathBuf;
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process_group};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::process::Child;

use super::limits::{NFT_PATIENCE, NFT_WORDS};
use crate::program::command;

/// The program.
#[derive(Clone, Debug)]
pub(super) struct Nft(pub(super) PathBuf);

impl Nft {
    /// Carries out a transaction: all of it, or nothing.
    ///
    /// # Errors
    /// Why not, in words. When it was killed nobody knows whether it was carried out.
    pub(super) async fn apply(&self, text: &str) -> Result<(), String> {
        self.run(&["-f", "-"], text).await.map(|_| ())
    }

    /// The tables that there are.
    ///
    /// # Errors
    /// Why it does not tell.
    pub(super) async fn tables(&self) -> Result<String, String> {
        self.run(&["list", "tables", "inet"], "").await
    }

    async fn run(&self, words: &[&str], input: &str) -> Result<String, String> {
        let fault = |why: String| format!("{}: {why}", self.0.display());
        let mut child = command(&self.0)
            .args(words)
            .current_dir("/")
            .stdin(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .map_err(|error| fault(error.to_string()))?;
        let group = child.id().and_then(|id| i32::try_from(id).ok()).and_then(Pid::from_raw);
        let talked = tokio::time::timeout(NFT_PATIENCE, talk(&mut child, input)).await;
        if talked.is_err()
            && let Some(group) = group
        {
            // It may have ended by now.
            let _ = kill_process_group(group, Signal::KILL);
        }
        // However long that takes: what is not known to have ended may still act.
        let status = child.wait().await.map_err(|error| fault(error.to_string()))?;
        match talked {
            Err(_) => Err(fault(format!("it took longer than {NFT_PATIENCE:?}, and was killed"))),
            Ok((said, _)) if status.success() => Ok(said),
            Ok((_, complained)) => Err(fault(format!("{status}: {}", complained.trim()))),
        }
    }
}

/// Gives it its text, and hears it out.
async fn talk(child: &mut Child, input: &str) -> (String, String) {
    let (stdin, stdout, stderr) = (child.stdin.take(), child.stdout.take(), child.stderr.take());
    let give = async move {
        if let Some(mut stdin) = stdin {
            // What does not read to the end says why by itself.
            let _ = stdin.write_all(input.as_bytes()).await;
        }
    };
    let (_, said, complained) = tokio::join!(give, read(stdout), read(stderr));
    let _ = child.wait().await;
    (said, complained)
}

async fn read(from: Option<impl AsyncRead + Unpin>) -> String {
    let mut bytes = Vec::new();
    if let Some(from) = from {
        let most = u64::try_from(NFT_WORDS).unwrap_or(u64::MAX);
        let _ = from.take(most).read_to_end(&mut bytes).await;
    }
    String::from_utf8_lossy(&bytes).into_owned()
}
