//! Sends a test alarm to a receiver: one message that raises it, and one that clears it.

use std::time::Duration;

use biplane_io::notify::{DeliveryError, Notification, Notifier};
use biplane_kernel::ledger::{Cluster, Format, Notify, NotifyKind};
use biplane_model::{EventId, MemberName, NotifyName};
use serde_json::json;

use crate::clock::Clock;

/// Pause between the two messages to a chat service. All controllers send their tests at once, and
/// Feishu allows five messages a second.
const CHAT_PAUSE: Duration = Duration::from_secs(1);

/// The reason why a receiver did not accept a test alarm.
#[derive(Debug, thiserror::Error)]
#[error("`{name}` did not accept the message ({phase}): {error}")]
pub struct TestAlarmError {
    name: NotifyName,
    phase: &'static str,
    error: DeliveryError,
}

/// Sends the messages that the controller `from` would send as the leader, to the receiver `name`
/// with the settings `notify`.
///
/// # Errors
///
/// Fails at the first message that the receiver does not confirm.
pub async fn send(
    notifier: &Notifier,
    cluster: &Cluster,
    from: &MemberName,
    name: &NotifyName,
    notify: &Notify,
) -> Result<(), TestAlarmError> {
    let at = Clock.wall().0;
    let index = at / 1000;
    // The id includes the controller's position among the members, because all controllers send
    // their tests in the same second and receivers drop a repeated id.
    let seat = (0_u32..).zip(cluster.members.values()).find(|(_, it)| it.name == *from);
    let seat = seat.map_or(0, |(seat, _)| seat);
    let controller = cluster.serving().min_by_key(|it| it.name != *from);
    let console = controller.and_then(|it| notify.console_at(it));
    let has_own_json = matches!(notify.kind, NotifyKind::Program {})
        || notify.wording(name).format == Format::Biplane;
    let text = format!("this is a test of `{name}` from controller {from}: no action is needed");
    for (nth, phase) in [(2 * seat, "raised"), (2 * seat + 1, "cleared")] {
        if phase == "cleared" && notify.chat().is_some() {
            tokio::time::sleep(CHAT_PAUSE).await;
        }
        let id = EventId { index, nth };
        let mut body = json!({
            "id": id, "cluster": cluster.name.as_str(), "phase": phase, "at": at,
            "alarm": format!("a{index}-{seat}"), "kind": "notify",
            "subject": format!("test of {name}"), "text": text, "raised_at": at,
        });
        if let Some(console) = &console {
            body["url"] = json!(format!("{console}/#/"));
        }
        let body = if has_own_json { body } else { json!({ "messages": [body] }) };
        let message = Notification {
            target: name.clone(),
            settings: notify.clone(),
            id: Some(id),
            body: body.to_string(),
        };
        let late = |_| {
            let why = format!("timed out after {} ms", notify.timeout.as_millis());
            Err(DeliveryError::Failed(why))
        };
        let sent = tokio::time::timeout(notify.timeout, notifier.tell(message)).await;
        sent.unwrap_or_else(late).map_err(|error| TestAlarmError {
            name: name.clone(),
            phase,
            error,
        })?;
    }
    Ok(())
}
