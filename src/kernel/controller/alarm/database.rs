//! The conditions for alarms about databases: a fork, a server whose state cannot be read, an
//! agent's concern, and the lack of a guarantee for a failover.

use biplane_model::{
    Concern, ConcernKind, DatabaseRole, EngineKind, GroupName, Reason, WallTime, reasons,
};

use super::conditions::Conditions;
use crate::controller::view::database::DatabaseView;
use crate::ledger::{AlarmKind, Condition, Ledger};

/// The start of the subject of a fork's alarm. No name contains a space.
const FORK_OF: &str = "fork of ";

/// Returns whether a condition reports a fork, which does not pass by waiting.
pub(super) fn is_fork(condition: &Condition) -> bool {
    condition.kind == AlarmKind::Database && condition.subject.starts_with(FORK_OF)
}

pub(crate) fn conditions_of_databases(ledger: &Ledger, wall: WallTime, all: &mut Conditions) {
    for group in ledger.tenures().keys() {
        if let Some(database) = DatabaseView::of(ledger, group, wall) {
            conditions_of(group, &database, all);
        }
    }
}

fn conditions_of(group: &GroupName, database: &DatabaseView<'_>, all: &mut Conditions) {
    let DatabaseView { primary, standby, .. } = *database;
    let name = &database.settings.name;
    let mut add = |subject: String, plane, text: Reason| {
        let condition = all.add(AlarmKind::Database, &subject, text);
        condition.group = Some(group.clone());
        condition.plane = Option::<&_>::cloned(plane);
    };
    for plane in [primary, standby] {
        if let Some(text) = database.fork(plane).filter(|_| !database.rejoins_by_itself(plane)) {
            add(format!("{FORK_OF}{name} on {plane}"), Some(plane), text);
        }
    }
    for store in database.stores().into_iter().filter(|it| it.engine == EngineKind::Files) {
        for plane in [primary, standby] {
            let fork = store.servers.get(plane).and_then(|it| it.fork.as_ref());
            if let Some(files) = fork.filter(|it| it.saved.is_some()).and_then(|it| it.transactions)
            {
                let text = reasons::store_files_wait(&store.name, plane, &files);
                add(format!("{FORK_OF}{} on {plane}", store.name), Some(plane), text);
            }
        }
    }
    // A group without a lease has the alarm `stuck`. Maintenance has an end, and an operator.
    if !database.leased || database.maintenance().is_some() {
        return;
    }
    let mut last = None;
    for (plane, &Concern { kind, .. }, text) in database.concerns() {
        let alarms = matches!(kind, ConcernKind::Error | ConcernKind::Backup);
        if alarms && last.replace((plane, kind)) != Some((plane, kind)) {
            add(format!("{} of {name} on {plane}", kind.as_str()), Some(plane), text);
        }
    }
    let adopted = database.status.adopted;
    let unread = database.fresh(primary).filter(|it| adopted && it.role == DatabaseRole::Unknown);
    if let Some(server) = unread {
        let text = reasons::data_state_unknown(name, primary, &server.note);
        add(format!("{name} on {primary}"), Some(primary), text);
    }
    match database.guarantee() {
        Err(found) if !adopted => add(name.to_string(), None, found.why),
        Err(found) if database.fork(standby).is_none() || database.rejoins_by_itself(standby) => {
            add(name.to_string(), None, reasons::data_no_guarantee(name, &found.why, group));
        }
        Ok(_) | Err(_) => {}
    }
}
