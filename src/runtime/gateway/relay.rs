//! Relays the DNS name table (the route that each name follows) from a gateway to every controller.
//! A controller that is cut off from the others answers DNS from it. Controllers with current
//! routes decline the table.

use std::sync::Arc;

use biplane_api::client::{ApiClient, ApiError};
use biplane_api::{NamesBody, NamesWanted};
use biplane_kernel::controller::NameTable;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::limits::{RELAY_EVERY, RELAY_RETRY, RELAY_SOON};

/// A receiver of the gateway's copy of the name table.
pub(crate) type NameTableReceiver = watch::Receiver<Option<Arc<NameTable>>>;

/// The name table from the controller that the gateway follows, or `None` while it follows none.
#[derive(Debug)]
pub(crate) struct Relay(watch::Sender<Option<Arc<NameTable>>>);

impl Relay {
    /// Returns an empty relay and the receiver for its tasks.
    pub(crate) fn new() -> (Self, NameTableReceiver) {
        let (sender, known) = watch::channel(None);
        (Self(sender), known)
    }

    /// Applies a full table or a change from a controller.
    pub(crate) fn apply_update(&self, news: NameTable) {
        self.0.send_modify(|known| match known {
            Some(known) => {
                Arc::make_mut(known).take(&news);
            }
            None if news.change => {}
            None => *known = Some(Arc::new(news)),
        });
    }

    /// Clears the table, because the gateway has lost its controller.
    pub(crate) fn lost(&self) {
        self.0.send_replace(None);
    }
}

/// Offers the table to each controller, and follows changes of the controllers' addresses. Runs
/// until the future is dropped.
pub(crate) async fn relay_to_controllers(
    known: NameTableReceiver,
    client: Arc<ApiClient>,
    path: String,
) {
    loop {
        let controllers = client.current_controllers();
        let relay = |one| relay_to_controller(known.clone(), client.of(one), path.clone());
        let _tasks: JoinSet<()> = controllers.iter().cloned().map(relay).collect();
        while client.current_controllers() == controllers {
            sleep(RELAY_EVERY).await;
        }
    }
}

/// Offers the table to one controller, periodically and on every change.
async fn relay_to_controller(mut known: NameTableReceiver, client: ApiClient, path: String) {
    loop {
        let names = known.borrow_and_update().clone();
        let pause = match names {
            None => RELAY_EVERY,
            Some(names) => match offer(&client, &path, &names).await {
                Ok(NamesWanted { again: true, .. }) => RELAY_SOON,
                Ok(_) => RELAY_EVERY,
                Err(error) => {
                    tracing::debug!(
                        "cannot relay the routes of DNS names to a controller: {error}"
                    );
                    RELAY_RETRY
                }
            },
        };
        if let Ok(Err(_)) = timeout(pause, known.changed()).await {
            return;
        }
    }
}

async fn offer(
    client: &ApiClient,
    path: &str,
    names: &Arc<NameTable>,
) -> Result<NamesWanted, ApiError> {
    let revision = names.revision;
    let put = |table| async move {
        let body = NamesBody { revision, table };
        client.put_json_for::<_, NamesWanted>(path, &body, std::time::Duration::MAX).await
    };
    let reply = put(None).await?;
    if reply.wanted { put(Some(names.as_ref().clone())).await } else { Ok(reply) }
}
