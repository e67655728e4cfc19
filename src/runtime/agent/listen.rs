//! Binds an agent's TCP and Unix listeners, and gives advice if that fails.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use biplane_io::agent::{AgentStatusSource, serve_tcp, serve_unix};

use crate::config::AgentSettings;
use tokio::net::{TcpListener, UnixListener};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::AgentError;
use super::responder::AgentResponder;

pub(super) async fn listen(
    settings: &AgentSettings,
    responder: Arc<AgentResponder>,
    tasks: &TaskTracker,
    end: &CancellationToken,
) -> Result<(), AgentError> {
    if let Some(address) = settings.listen {
        let listener = TcpListener::bind(address).await.map_err(|why| {
            let at = address.to_string();
            let next = next_for_address(&why);
            AgentError::Listen { at, why, next }
        })?;
        tasks.spawn(serve_tcp(
            Arc::clone(&responder) as Arc<dyn AgentStatusSource>,
            listener,
            end.clone(),
        ));
    }
    if let Some(path) = &settings.socket {
        let listener = bind_unix(path).map_err(|why| {
            let at = path.display().to_string();
            let next = next_for_socket(path, &why);
            AgentError::Listen { at, why, next }
        })?;
        tasks.spawn(serve_unix(responder, listener, end.clone()));
    }
    Ok(())
}

/// Binds the socket, replacing a stale file left by an earlier process.
fn bind_unix(path: &PathBuf) -> io::Result<UnixListener> {
    match std::os::unix::net::UnixStream::connect(path) {
        Ok(_) => return Err(ErrorKind::AddrInUse.into()),
        Err(error) if error.kind() == ErrorKind::ConnectionRefused => {
            std::fs::remove_file(path)?;
        }
        Err(_) => {}
    }
    UnixListener::bind(path)
}

fn next_for_address(why: &io::Error) -> String {
    let next = match why.kind() {
        ErrorKind::AddrInUse => {
            "another process is there, perhaps another agent of this host: choose another port for `listen` in agent.toml, or \
             leave `listen` out where applications ask at `socket`"
        }
        ErrorKind::AddrNotAvailable => {
            "this host has no such address: `listen` in agent.toml must be a local address, for example \"127.0.0.1:7470\""
        }
        _ => "choose another `listen` in agent.toml, with a port above 1023",
    };
    next.to_owned()
}

fn next_for_socket(path: &Path, why: &io::Error) -> String {
    let dir = path.parent().unwrap_or(path).display();
    match why.kind() {
        ErrorKind::NotFound => format!(
            "its directory is missing: `mkdir -p {dir}`, or name another `socket` in agent.toml. A reboot empties /run: under systemd, RuntimeDirectory= creates the directory, as in config/biplane-agent.service"
        ),
        ErrorKind::AddrInUse => {
            "another agent answers there: each agent of a host needs its own `socket` in agent.toml"
                .to_owned()
        }
        _ => {
            format!(
                "check that this user may write to {dir}, or name another `socket` in agent.toml"
            )
        }
    }
}
