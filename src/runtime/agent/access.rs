//! An agent's credentials for the controllers: its CA certificates and token, reloaded when their
//! files change.

use std::sync::Arc;
use std::time::Duration;

use biplane_api::client::{ApiClient, ClientTimes};
use biplane_files::{TEXT_BYTES, read_text};
use biplane_kernel::rotation::PartyKind;
use biplane_net::identity::{Trust, trusting_client_tls};

use crate::config::AgentSettings;

use super::AgentError;
use crate::holder_client::credential;
use crate::limits::{REPORT_CONNECT, WATCH_SILENCE};
use crate::reload::{Reload, off_thread};

/// Reads the files and returns a client with the response timeout `answer`.
pub(super) fn client(settings: &AgentSettings, answer: Duration) -> Result<ApiClient, AgentError> {
    let no_token = |why: String| {
        let file = settings.token.display().to_string();
        let name = settings.name.clone();
        AgentError::Token { file, why, name }
    };
    let text =
        read_text(&settings.token, TEXT_BYTES).map_err(|error| no_token(error.to_string()))?;
    let token = text.trim();
    if token.is_empty() {
        return Err(no_token("it is empty".to_owned()));
    }
    let advice = credential(&settings.token, "agent.toml", settings.name.as_str());
    let trust = Trust::read(&settings.ca)?;
    let tls = trusting_client_tls(&trust)?;
    let connect = REPORT_CONNECT;
    let silence = WATCH_SILENCE;
    let times = ClientTimes { connect, answer, silence, ..ClientTimes::default() };
    let client = ApiClient::new(settings.controllers.clone(), Some(tls), token.to_owned());
    let client = client.acting_as(PartyKind::Agent, settings.name.as_str());
    Ok(client.with_times(times).with_credential(advice).trusting(trust))
}

/// Passes changed credentials to the clients. Runs until the future is dropped.
pub(super) async fn keep_current(settings: Arc<AgentSettings>, clients: [Arc<ApiClient>; 2]) {
    let mut reload = Reload::new();
    loop {
        reload.due().await;
        reload.record_result(load(&settings, &clients).await);
    }
}

/// Tests changed files before adopting them, because bad ones would lose the lease and stop the
/// service.
async fn load(settings: &Arc<AgentSettings>, clients: &[Arc<ApiClient>; 2]) -> Result<(), String> {
    let named = Arc::clone(settings);
    let read = move || client(&named, Duration::ZERO).map_err(|error| error.to_string());
    let new = off_thread(read).await?;
    if clients.iter().all(|client| client.has_access_of(&new)) {
        return Ok(());
    }
    clients[0].may_adopt(&new).await.map_err(|error| {
        let ca = settings.ca.display();
        let token = settings.token.display();
        format!("{ca} and {token} give no access to a controller: {error}")
    })?;
    for client in clients {
        client.adopt(&new);
    }
    tracing::info!("authorities and token reloaded");
    Ok(())
}
