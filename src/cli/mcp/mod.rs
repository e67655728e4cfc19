//! `biplane mcp`: a Model Context Protocol server on standard input and output.
//!
//! Each tool runs a `biplane` command in this process, so an assistant sees the same output as an
//! operator. Permissions come from the token, not from the list of tools.

mod arguments;
mod call;
mod framing;
mod limits;
mod output;
mod server;
mod tools;

use std::io::IsTerminal as _;
use std::sync::Arc;

use biplane_api::Whoami;
use biplane_model::AccessRole;
use rmcp::ServiceExt as _;
use rmcp::service::ServerInitializeError;
use rmcp::transport::async_rw::AsyncRwTransport;
use server::Server;
use tokio::io::{DuplexStream, duplex};

use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::{Context, GlobalOptions, block_on, eprint_line};

/// Serves one client until it closes standard input.
pub(super) fn run(context: &Context) -> Result<Exit, Failure> {
    if std::io::stdin().is_terminal() {
        eprint_line("biplane: waiting for an MCP client on standard input; Ctrl-D ends this");
    }
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| Failure::failed(format!("cannot start the async runtime: {error}"), ""))?;
    let shared = context.shared.clone();
    runtime.spawn_blocking(move || warn_of_credential(&shared));
    let served = runtime.block_on(serve(Server::new(context.shared.clone())));
    // Do not wait for a pending read of standard input, or for a request to an unresponsive
    // controller.
    runtime.shutdown_background();
    served.map(|()| Exit::Done).map_err(|why| {
        Failure::failed(
            format!("the MCP connection failed: {}", output::short(&why)),
            "let an MCP client start this command, with the transport stdio",
        )
    })
}

async fn serve(server: Server) -> Result<(), String> {
    let (stdin, stdout) = rmcp::transport::stdio();
    let client = framing::Client::shared(stdout);
    let (requests, input) = duplex(limits::MESSAGE_BYTES);
    let (output, responses) = duplex(limits::MESSAGE_BYTES);
    tokio::spawn(framing::relay_requests(stdin, requests, Arc::clone(&client)));
    // If a relay fails, it closes its pipe, and the library reports that.
    let (served, _) =
        tokio::join!(serve_on(server, input, output), framing::relay_responses(responses, client));
    served
}

async fn serve_on(server: Server, input: DuplexStream, output: DuplexStream) -> Result<(), String> {
    let transport =
        AsyncRwTransport::new_server(input, output).with_max_line_length(limits::MESSAGE_BYTES);
    match server.serve(transport).await {
        Ok(running) => running.waiting().await.map(drop).map_err(|error| error.to_string()),
        Err(ServerInitializeError::ConnectionClosed(_)) => Ok(()),
        Err(error) => Err(error.to_string()),
    }
}

/// Warns on standard error if the token has more rights than an assistant should. Other problems
/// reach the client with its first call.
fn warn_of_credential(shared: &GlobalOptions) {
    let Ok(reach) = Reach::open(shared) else { return };
    if let Ok(Ok(Whoami { name, role, .. })) = block_on(reach.client.get_json("/v1/whoami"))
        && matches!(role, AccessRole::Operator | AccessRole::Admin)
    {
        eprint_line(&format!(
            "warning: `{name}` has the role {role}: an assistant that can read this\n  token can move traffic\n  \
             next: give it its own: biplane token create NAME --role proposer"
        ));
    }
}
