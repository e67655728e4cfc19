//! Alertmanager's API v2, `POST /api/v2/alerts`: a list of alerts. It knows an alert by its labels, keeps it in memory alone, and takes
//! it as over at `endsAt`. So open alarms are said again and again, each time to end a few rounds later, and what is cleared ends
//! at once.

use std::time::Duration;

use biplane_kernel::domain::{WallTime, whole_ms};
use biplane_kernel::ledger::{AlarmKind, Phase};
use serde_json::{Map, Value, json};

use super::message::{Alive, Bundle, Message};

/// An alert that is not said again ends after so many rounds: one that is lost, or a new leader, ends none.
const ROUNDS: u32 = 5;
/// It waits for others of its group before it tells anybody, by default for 30 s, and tells nothing of what is over by then. A
/// failover that took less is news all the same.
const FAILOVER_STAYS: Duration = Duration::from_secs(300);

fn after(at: WallTime, span: Duration) -> WallTime {
    WallTime(at.0.saturating_add(whole_ms(span)))
}

/// `member-lost` as `BiplaneMemberLost`.
fn name(kind: AlarmKind) -> String {
    let word = |word: &str| {
        let mut signs = word.chars();
        let first = signs.next().map(|first| first.to_ascii_uppercase());
        first.into_iter().chain(signs).collect::<String>()
    };
    format!("Biplane{}", kind.as_str().split('-').map(word).collect::<String>())
}

/// `every`: between two rounds.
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
        ("group", message.group.clone()),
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

/// An alert that always fires: let whoever it reaches wake somebody when it does not come.
fn watchdog(Alive { cluster, at, node, .. }: &Alive, until: WallTime) -> Value {
    json!({
        "labels": { "alertname": "BiplaneAlive", "cluster": cluster, "severity": "none" },
        "annotations": { "summary": format!("The cluster is alive: {node} leads") },
        "startsAt": at.to_string(),
        "endsAt": until.to_string(),
    })
}
