//! A driver's credentials for the controllers: its CA certificates and token, reloaded when their
//! files change.

use std::sync::Arc;

use biplane_api::client::{ApiClient, ClientTimes, KnownControllers, NewestLog, SharedConnections};
use biplane_drivers::TargetSettings;
use biplane_files::{TEXT_BYTES, read_text};
use biplane_kernel::rotation::PartyKind;
use biplane_net::identity::{Current, Trust, trusting_client_tls};

use crate::config::DriverSettings;

use crate::holder_client::credential;
use crate::limits::{REPORT_ANSWER, REPORT_CONNECT, WATCH_SILENCE};
use crate::reload::{Reload, off_thread};

/// Reads the files and returns a client.
pub(super) fn client(settings: &DriverSettings) -> Result<ApiClient, String> {
    let advice = credential(&settings.token, "driver.toml", settings.name.as_str());
    let text =
        read_text(&settings.token, TEXT_BYTES).map_err(|error| format!("{error}: {advice}"))?;
    let token = text.trim();
    if token.is_empty() {
        return Err(format!("the file is empty: {advice}"));
    }
    let trust = Trust::read(&settings.ca).map_err(|error| error.to_string())?;
    let tls = trusting_client_tls(&trust).map_err(|error| error.to_string())?;
    let connect = REPORT_CONNECT;
    let answer = REPORT_ANSWER;
    let silence = WATCH_SILENCE;
    let times = ClientTimes { connect, answer, silence, ..ClientTimes::default() };
    let client = ApiClient::new(settings.controllers.clone(), Some(tls), token.to_owned());
    Ok(client.with_times(times).with_credential(advice).trusting(trust))
}

/// Returns the controllers' addresses from the file, and those that the driver has learned.
pub(super) fn known_controllers(settings: &DriverSettings) -> KnownControllers {
    KnownControllers::load(settings.controllers.clone(), Some(&settings.data_dir))
}

/// Returns one client per target, each under the target's gateway name.
pub(super) fn clients(
    settings: &DriverSettings,
    known: &KnownControllers,
) -> Result<Vec<Arc<ApiClient>>, String> {
    let newest = NewestLog::default();
    let connections = SharedConnections::default();
    let of = |target: &TargetSettings| {
        let client = client(settings)?.acting_as(PartyKind::Gateway, target.gateway.as_str());
        Ok(Arc::new(client.sharing(&newest).learning(known).through(&connections)))
    };
    settings.targets.iter().map(of).collect()
}

/// Passes changed credentials to the clients once they are known to work, and sets `rejected` to
/// the reason while they do not. Runs until the future is dropped.
pub(super) async fn keep_current(
    settings: Arc<DriverSettings>,
    clients: Vec<Arc<ApiClient>>,
    rejected: Current<Option<String>>,
) {
    let mut reload = Reload::new();
    let mut has_failed = false;
    loop {
        reload.due().await;
        let result = load(&settings, &clients).await;
        // A single failure may come from a file that is being copied.
        let is_repeated = std::mem::replace(&mut has_failed, result.is_err());
        rejected.set(result.clone().err().filter(|_| is_repeated));
        reload.record_result(result);
    }
}

async fn load(settings: &Arc<DriverSettings>, clients: &[Arc<ApiClient>]) -> Result<(), String> {
    let named = Arc::clone(settings);
    let mut new = off_thread(move || client(&named)).await?;
    if clients[0].has_access_of(&new) {
        return Ok(());
    }
    new = new.acting_as(PartyKind::Gateway, settings.targets[0].gateway.as_str());
    clients[0].may_adopt(&new).await.map_err(|error| {
        let ca = settings.ca.display();
        let token = settings.token.display();
        format!("{ca} and {token} give no access to a controller: {error}")
    })?;
    for (client, target) in clients.iter().zip(&settings.targets) {
        new = new.acting_as(PartyKind::Gateway, target.gateway.as_str());
        client.adopt(&new);
    }
    tracing::info!("authorities and token reloaded");
    Ok(())
}
