//! Pure functions that render databases and their losses for an 80-column terminal.

use std::collections::BTreeMap;

use biplane_kernel::controller::{DatabaseSummary, GroupStatus, HandoverRecord, ServerSummary};
use biplane_kernel::lease::OrderKind;
use biplane_kernel::switchover::{DataLoss, StoreLoss};
use biplane_model::{
    Concern, ConcernKind, DatabaseRole, EngineKind, MaxLoss, PlaneName, ServiceName,
};

use crate::output::render::{millis, printable, wrapped};
use crate::output::terminal::{LINE_WIDTH, wrap};

/// Formats a number of transactions, which may be unknown.
pub(crate) fn transactions(count: Option<u64>) -> String {
    match count {
        None => "an unknown number of transactions".to_owned(),
        Some(1) => "1 transaction".to_owned(),
        Some(count) => format!("{count} transactions"),
    }
}

/// Formats one indented item, with its further lines indented more.
pub(super) fn item(text: &str) -> String {
    wrap(&printable(text), LINE_WIDTH - 2, "  ").iter().map(|it| format!("  {it}\n")).collect()
}

/// Renders a database: the role of each server, the lag, and what a failover would lose.
pub(super) fn summary(database: &DatabaseSummary) -> String {
    let DatabaseSummary { name, engine, max_loss, servers, lag_ms, stores, .. } = database;
    let mut text = String::new();
    let mut add =
        |name: &ServiceName, engine: EngineKind, max_loss, servers: &BTreeMap<_, _>, lag_ms| {
            let kind = if engine == EngineKind::Files { "store" } else { "database" };
            text += &wrapped(
                &format!("{kind} {name} ({}), max_loss {max_loss}", engine.as_str()),
                "    ",
            );
            text.extend(servers.iter().map(|(plane, it)| item(&server(engine, lag_ms, plane, it))));
        };
    if stores.is_empty() {
        add(name, *engine, *max_loss, servers, *lag_ms);
    }
    stores.iter().for_each(|it| add(&it.name, it.engine, it.max_loss, &it.servers, it.lag_ms));
    if !stores.is_empty() {
        text += "all stores\n";
        // The error of a step is in the joint state alone.
        let is_shown = |plane, note| {
            stores.iter().any(|it| {
                it.servers
                    .get(plane)
                    .is_some_and(|it| it.note.as_ref().is_some_and(|own| str::ends_with(note, own)))
            })
        };
        let notes = servers.iter().filter_map(|(plane, it)| {
            Some((plane, it.note.as_deref().filter(|note| !is_shown(plane, note))?))
        });
        text.extend(notes.map(|(plane, note)| item(&format!("{plane}: {note}"))));
    }
    for (plane, concern) in concerns(database) {
        // The lack of a guarantee names a loss.
        let label = match concern.kind {
            ConcernKind::Loss => continue,
            ConcernKind::Error => "ERROR",
            ConcernKind::Backup => "BACKUP",
            ConcernKind::Warning => "warning",
        };
        text += &item(&format!("{label} on {plane}: {concern}"));
    }
    if let Some(order) = &database.order {
        let by = &order.by;
        if order.kind != OrderKind::Maintenance {
            text += &item(&format!("{by} has ordered a {} of the standby", order.kind.as_str()));
        } else if database.guarantee.is_some() {
            // Otherwise the lack of a guarantee names it.
            text +=
                &item(&format!("{by} has begun a maintenance, which lasts until {}", order.until));
        }
    }
    if database.guarantee.is_some() && !stores.is_empty() {
        return text + &String::from_iter(stores.iter().map(|it| item(&it.promise())));
    }
    text + &item(&match database.guarantee {
        Some(MaxLoss::None) => "a failover loses no acknowledged write".to_owned(),
        Some(limit) => format!("a failover loses at most the writes of the last {limit}"),
        None => format!("NO GUARANTEE: {}", database.no_guarantee.as_deref().unwrap_or_default()),
    })
}

fn concerns(database: &DatabaseSummary) -> impl Iterator<Item = (&PlaneName, &Concern)> {
    let current = database.servers.iter().filter(|(_, server)| server.stale_since.is_none());
    current.flat_map(|(plane, server)| server.concerns.iter().map(move |it| (plane, it)))
}

/// Returns what an operator should know before the group's database moves.
pub(crate) fn warnings(group: &GroupStatus) -> Vec<String> {
    let of_database = group.database.iter().flat_map(|database| {
        let warnings = concerns(database).filter(|(_, it)| it.kind > ConcernKind::Error);
        warnings.map(|(plane, it)| format!("{} on {plane}: {it}", database.name))
    });
    of_database.collect()
}

fn server(
    engine: EngineKind,
    lag_ms: Option<u64>,
    plane: &PlaneName,
    server: &ServerSummary,
) -> String {
    // The fence of any other engine leaves its server running.
    let may_run = server.role == DatabaseRole::Stopped
        && !matches!(engine, EngineKind::Postgresql | EngineKind::Files);
    let mut words =
        vec![if may_run { "accepts no writes".to_owned() } else { server.role.to_string() }];
    match server.role {
        DatabaseRole::Primary if server.synchronous => words.push("synchronous".to_owned()),
        DatabaseRole::Forked if engine == EngineKind::Files => {
            words.push("with files that the primary may lack".to_owned())
        }
        DatabaseRole::Standby => {
            let verb = if engine == EngineKind::Files { "getting copies" } else { "streaming" };
            words.push(format!("{}{verb}", if server.streaming { "" } else { "not " }));
            let lag = lag_ms.map(|lag| format!("{} behind", millis(lag)));
            words.push(lag.unwrap_or_else(|| "lag unknown".to_owned()));
        }
        DatabaseRole::Forked => words.extend(server.fork.as_ref().map(|fork| {
            format!("with {} that the primary lacks", transactions(fork.transactions))
        })),
        _ => {}
    }
    let note = server.note.as_ref().map(|note| format!(" ({note})")).unwrap_or_default();
    let stale = server.stale_since.map(|at| format!("STALE, no report since {at}; was "));
    format!("{plane}: {}{}{note}", stale.unwrap_or_default(), words.join(", "))
}

/// Describes the writes that a switchover of a database has lost, as far as that is known.
pub(crate) fn loss(data: &DataLoss) -> String {
    let warnings =
        data.left_behind.iter().map(|it| format!(". The old primary had also warned that {it}"));
    replicated_loss(data) + &String::from_iter(warnings)
}

fn replicated_loss(data: &DataLoss) -> String {
    let before = match data.bound {
        Some(MaxLoss::None) => "no acknowledged write".to_owned(),
        Some(bound) => format!("at most the writes of the last {bound}"),
        None => "an amount without a known bound".to_owned(),
    };
    if !data.stores.is_empty() {
        let is_whole =
            data.is_nothing() && data.stores.values().all(|it| it.lost.unwrap_or(0) == 0);
        let each = data.stores.iter().map(|(name, it)| format!("of {name}, {}", store_loss(it)));
        return if is_whole { before } else { Vec::from_iter(each).join("; ") };
    }
    let saved = data.saved.as_ref().map(|path| format!(", saved on its host in {path}"));
    match data.transactions {
        None => before,
        Some(0) => "nothing: the old primary had no transaction that the new one lacks".to_owned(),
        count if data.bound == Some(MaxLoss::None) => format!(
            "no commit that had waited for the standby; the old primary also had {}{}",
            transactions(count),
            saved.unwrap_or_default()
        ),
        count => format!(
            "exactly {} that only the old primary had{}",
            transactions(count),
            saved.unwrap_or_default()
        ),
    }
}

fn store_loss(store: &StoreLoss) -> String {
    let bounded = DataLoss { bound: store.bound, ..DataLoss::default() };
    if store.engine != EngineKind::Files {
        return loss(&DataLoss { transactions: store.lost, saved: store.saved.clone(), ..bounded });
    }
    let exact = match (store.lost, &store.saved) {
        (None, _) => String::new(),
        (Some(0), _) => "; the old plane had no file that the new one lacks".to_owned(),
        (Some(files), saved) => {
            let place = saved.as_ref().map(|it| format!(" in {it}")).unwrap_or_default();
            format!(
                "; {files} file(s) that only the old plane had are set aside on its host{place}"
            )
        }
    };
    if store.lacks_last_copy {
        return format!("no write that a gateway had confirmed{exact}");
    }
    loss(&bounded) + &exact
}

/// Formats the loss that an operator accepted, with that operator if the record has one.
pub(crate) fn accepted(handover: &HandoverRecord) -> Option<String> {
    let by = handover.accepted_by.as_ref().map(|by| format!(", by {by}"));
    Some(format!("{}{}", handover.accepted_loss.as_ref()?, by.unwrap_or_default()))
}

#[cfg(test)]
pub(crate) mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// Returns the group `shop`, whose database `orders` has its primary on east. `west` holds the
    /// fields of the other server.
    pub(crate) fn group(west: &Value) -> GroupStatus {
        let server = |fields: &Value| {
            let mut server = json!({ "streaming": false, "synchronous": false });
            server.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
            server
        };
        let mut database = json!({
            "name": "orders", "engine": "postgresql", "max_loss": { "at_most_ms": 10_000 }, "adopted": true,
            "servers": { "east": server(&json!({ "role": "primary" })), "west": server(west) },
        });
        if west["streaming"] == true {
            database["guarantee"] = json!({ "at_most_ms": 10_000 });
            database["lag_ms"] = json!(250);
        } else {
            database["no_guarantee"] = json!("orders on west does not follow ".repeat(4).trim());
        }
        serde_json::from_value(json!({
            "name": "shop", "plane": "east", "epoch": "1.1", "mode": "auto", "decision": "stay", "because": "",
            "services": [], "database": database,
        }))
        .unwrap()
    }

    fn shown(west: &Value) -> String {
        summary(&group(west).database.unwrap())
    }

    #[test]
    fn healthy_database_shows_roles_lag_and_guarantee() {
        assert_eq!(
            shown(&json!({ "role": "standby", "streaming": true })),
            "database orders (postgresql), max_loss 10s\n  east: primary\n  west: standby, streaming, 250 ms behind\n  \
             a failover loses at most the writes of the last 10s\n"
        );
    }

    #[test]
    fn stale_report_and_long_note_fit_80_columns_without_control_characters() {
        let note = "the password is wrong\u{1b}[2J ".repeat(8);
        let text = shown(&json!({ "role": "standby", "note": note, "stale_since": 1_000 }));
        assert!(text.contains("west: STALE") && text.contains("NO GUARANTEE"), "{text}");
        assert!(
            !text.contains('\u{1b}') && text.lines().all(|it| it.chars().count() < 80),
            "{text}"
        );
    }

    #[test]
    fn loss_gives_the_exact_count_or_else_the_bound_but_not_the_lag() {
        let output = |data| loss(&serde_json::from_value(data).unwrap());
        assert_eq!(output(json!({ "bound": "none" })), "no acknowledged write");
        let warned = output(json!({ "bound": "none", "left_behind": ["a move would reset x"] }));
        assert!(warned.ends_with("had also warned that a move would reset x"), "{warned}");
        assert_eq!(output(json!({})), "an amount without a known bound");
        assert_eq!(
            output(
                json!({ "bound": { "at_most_ms": 10_000 }, "estimate_ms": 500, "transactions": 7, "saved": "/f" })
            ),
            "exactly 7 transactions that only the old primary had, saved on its host in /f"
        );
    }
}
