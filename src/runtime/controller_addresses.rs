//! Saves the controllers' addresses that a gateway, driver or agent learns, and warns if those in
//! its configuration file are outdated.

use std::io;
use std::sync::Arc;

use biplane_api::client::{ApiClient, KnownControllers};

use crate::limits::ADDRESS_CHECK_EVERY;

/// Runs until the future is dropped. `client` must have been built with `learning(&known)`. `file`
/// names the process's configuration file in the log.
pub(crate) async fn keep_current(
    known: KnownControllers,
    client: Arc<ApiClient>,
    file: &'static str,
) {
    tokio::join!(save(&known), check(&known, &client, file));
}

async fn save(known: &KnownControllers) {
    let mut logged = false;
    loop {
        let saving = known.clone();
        match tokio::task::spawn_blocking(move || saving.save()).await {
            // A gateway creates its data directory only after it has started to follow routes.
            Ok(Err(error)) if error.kind() != io::ErrorKind::NotFound => {
                if !std::mem::replace(&mut logged, true) {
                    tracing::warn!(
                        "cannot save the controllers' addresses in `data_dir`, so a restart forgets them: {error}"
                    );
                }
            }
            _ => logged = false,
        }
        known.changed(ADDRESS_CHECK_EVERY).await;
    }
}

async fn check(known: &KnownControllers, client: &ApiClient, file: &str) {
    let mut logged = None;
    loop {
        client.check_addresses().await;
        let advice = known.advice(file);
        if let Some(advice) = advice.as_ref().filter(|_| advice != logged) {
            tracing::warn!("{advice}");
        }
        logged = advice;
        tokio::time::sleep(ADDRESS_CHECK_EVERY).await;
    }
}
