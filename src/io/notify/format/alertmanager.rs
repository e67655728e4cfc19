//! The format of Alertmanager's API v2, `POST /api/v2/alerts`: a list of alerts.
//!
//! Alertmanager identifies an alert by its labels, stores it only in memory, and resolves it at
//! `endsAt`. Open alarms are therefore resent periodically, each time with an `endsAt` a few resend
//! intervals ahead, and cleared alarms end at once, except for failovers (see `FAILOVER_STAYS`).

use std::time::Duration;

use biplane_kernel::ledger::{AlarmKind, Phase};
use biplane_model::{WallTime, whole_ms};
use serde_json::{Map, Value, json};

use super::message::{Alive, Bundle, Message};

/// Number of resend intervals after which Alertmanager resolves an alert that is not resent. A lost
/// message or a change of leader therefore resolves no alert.
const ROUNDS: u32 = 5;
/// Time for which the alert of a finished failover stays active. Alertmanager waits for other
/// alerts of a group before it notifies, by default for 30 s, and drops those that have ended by
/// then. A faster failover must still be reported.
const FAILOVER_STAYS: Duration = Duration::from_secs(300);

fn after(at: WallTime, span: Duration) -> WallTime {
    WallTime(at.0.saturating_add(whole_ms(span)))
}

/// Returns the alert name of a kind, such as `BiplaneMemberLost` for `member-lost`.
fn name(kind: AlarmKind) -> String {
    let word = |word: &str| {
        let mut signs = word.chars();
        let first = signs.next().map(|first| first.to_ascii_uppercase());
        first.into_iter().chain(signs).collect::<String>()
    };
    format!("Biplane{}", kind.as_str().split('-').map(word).collect::<String>())
}

/// Builds the list of alerts. `every` is the interval at which open alarms are resent.
pub(super) fn alerts(bundle: &Bundle, now: WallTime, every: Duration) -> Value {
    let until = after(now, every * ROUNDS);
    let alarms = bundle.messages.iter().map(|message| alert(message, now, until));
    let sign = bundle.alive.iter().map(|alive| watchdog(alive, until));
    alarms.chain(sign).collect()
}

fn alert(message: &Message, now: WallTime, until: WallTime) -> Value {
    let Message { cluster, kind, subject, text, alarm, raised_at, at, .. } = message;
    let labels = [
        ("alertname", Some(name(*kind))),
        ("cluster", Some(cluster.clone())),
        ("kind", Some(kind.as_str().to_owned())),
        ("subject", Some(subject.clone())),
        ("cause", message.cause.clone()),
        ("group", message.group.clone()),
        ("team", message.team.clone()),
        ("plane", message.plane.clone()),
        ("severity", Some(message.severity().to_owned())),
    ];
    let labels: Map<String, Value> = labels
        .into_iter()
        .filter_map(|(label, value)| Some((label.to_owned(), Value::from(value?))))
        .collect();
    let mut annotations = json!({ "summary": text, "alarm": alarm });
    if let Some(done) = &message.acknowledged {
        annotations["acknowledged_by"] = json!(done.by);
    }
    let ends = match message.phase {
        Phase::Raised | Phase::Acknowledged => until,
        Phase::Cleared if *kind == AlarmKind::Failover => after(now, FAILOVER_STAYS),
        Phase::Cleared => *at,
    };
    let mut alert = json!({
        "labels": labels,
        "annotations": annotations,
        "startsAt": raised_at.to_string(),
        "endsAt": ends.max(*raised_at).to_string(),
    });
    if let Some(url) = &message.url {
        alert["generatorURL"] = json!(url);
        alert["annotations"]["url"] = json!(url);
    }
    alert
}

/// Builds the heartbeat alert `BiplaneAlive`, which always fires. Its receiver should page an
/// operator when it stops arriving.
fn watchdog(Alive { cluster, at, node, .. }: &Alive, until: WallTime) -> Value {
    json!({
        "labels": { "alertname": "BiplaneAlive", "cluster": cluster, "severity": "none" },
        "annotations": { "summary": format!("The cluster is alive: {node} leads") },
        "startsAt": at.to_string(),
        "endsAt": until.to_string(),
    })
}
