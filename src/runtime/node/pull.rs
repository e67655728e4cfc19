//! Starts a controller's pull interfaces, through which proxies and health checkers poll for the
//! routes. They run on their own threads.

use std::net::IpAddr;
use std::sync::Arc;

use biplane_drivers::pull::{Interfaces, bind};
use biplane_net::names::Names;
use tokio_util::task::AbortOnDropHandle;

use crate::node::parts::NodeParts;
use crate::node::routes::RouteFeed;
use crate::node::shell::Shell;
use crate::node::threads::Threads;
use crate::node::{Listener, NodeError};

/// The running pull interfaces. They end soon after this is dropped.
#[derive(Debug)]
pub(crate) struct Pull {
    _threads: Threads,
    _feed: AbortOnDropHandle<()>,
}

/// Starts the pull interfaces. Returns `None` if `controller.toml` has no `[pull]`.
pub(crate) fn start(
    parts: &NodeParts,
    shell: &Shell,
    names: Names,
) -> Result<Option<Pull>, NodeError> {
    let Some(settings) = &parts.pull else { return Ok(None) };
    let (feed, snapshots) = RouteFeed::new(shell, parts.certificates.follow.clone());
    let networks = settings.allow.clone();
    let allows = move |client: IpAddr| {
        networks.is_empty() || networks.iter().any(|network| network.contains(client))
    };
    let interfaces = Interfaces::new(snapshots, Box::new(allows), settings.overlap, names);
    let threads = Threads::for_api().map_err(NodeError::PullThreads)?;
    // A tokio listener is bound to the runtime in which it is created.
    let entered = threads.handle().enter();
    let listen = |listener, address| {
        bind(address).map_err(|error| NodeError::Listen { listener, address, error })
    };
    if let Some(address) = settings.http {
        tokio::spawn(Arc::clone(&interfaces).serve_http(listen(Listener::PULL_HTTP, address)?));
    }
    if let Some(address) = settings.agent_check {
        tokio::spawn(interfaces.serve_agent_check(listen(Listener::AGENT_CHECK, address)?));
    }
    drop(entered);
    tracing::info!(
        http = settings.http.map(tracing::field::display),
        agent_check = settings.agent_check.map(tracing::field::display),
        "pull interfaces started"
    );
    Ok(Some(Pull { _threads: threads, _feed: AbortOnDropHandle::new(tokio::spawn(feed.run())) }))
}
