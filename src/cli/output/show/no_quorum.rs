//! Renders the lines that `status` prints first if there is no quorum.

use biplane_kernel::controller::{ControllerState, MemberStatus, ObserverKind, Status};

use crate::output::render::millis;

/// Roles of controllers that take no part in consensus: silent (`lost`), or still running
/// (`apart`), for example with a failed disk.
const MISSING: [&str; 2] = ["lost", "apart"];

/// Returns a line about the exclusive groups that stop without a quorum, although gateways and DNS
/// continue.
fn stopping(status: &Status) -> Option<String> {
    let leased = status
        .groups
        .iter()
        .filter(|group| group.lease.as_ref().is_some_and(|it| it.on_loss == "stop"));
    let leased: Vec<&str> = leased.map(|group| group.name.as_str()).take(5).collect();
    let sentence =
        "              exclusive groups stop when their leases end, if they have not stopped yet";
    (!leased.is_empty()).then(|| format!("{sentence}: {}", leased.join(", ")))
}

/// The advice for when enough controllers are reachable but none is leader.
const NO_LEADER: [&str; 3] = [
    "  missing:    none, but there is no leader: an election takes a few seconds",
    "  next:       1. check again; if there is still no leader, check that the controllers reach each",
    "                 other at their `peer` addresses in cluster.toml, and read their logs",
];

/// Returns lines on the effect, the missing controllers and the next steps. Empty if there is a
/// quorum.
pub(super) fn no_quorum(status: &Status) -> Vec<String> {
    if status.quorum {
        return Vec::new();
    }
    let votes = |controller: &&MemberStatus| controller.kind != ObserverKind::Standalone;
    let controllers: Vec<&MemberStatus> = status.members.iter().filter(votes).collect();
    let is_missing = |controller: &MemberStatus| MISSING.contains(&controller.role.as_str());
    let missing: Vec<&MemberStatus> =
        controllers.iter().copied().filter(|m| is_missing(m)).collect();
    let all = controllers.len();
    let there = controllers.len() - missing.len();
    let needed = controllers.len() / 2 + 1;
    let node = &status.node;
    let since = status.cut_off_ms.map_or_else(String::new, |ms| format!(" for {}", millis(ms)));
    if all == 0 {
        return vec![
            format!("NO QUORUM{since}: {node} has never had contact with a leader"),
            "  next:       start a majority of the controllers, and check again after a few seconds"
                .to_owned(),
        ];
    }
    let mut lines = vec![
        format!(
            "NO QUORUM{since}: {node} reaches {there} of {all} controllers, including itself, and {needed} are needed"
        ),
        "  effect:     no switchover or configuration change is possible, not even with --forced"
            .to_owned(),
        "              DNS and gateways continue with the routes below; if a connection fails, a gateway still tries the \
         other plane"
            .to_owned(),
    ];
    lines.extend(stopping(status));
    lines.push("              what follows is the last state that this controller knew".to_owned());
    if there >= needed {
        lines.extend(NO_LEADER.map(str::to_owned));
        return lines;
    }
    let name = |controller: &&MemberStatus| {
        let apart = if controller.role == ControllerState::Apart {
            ", detached: its log says why"
        } else {
            ""
        };
        format!("{} (site {}{apart})", controller.name, controller.site)
    };
    let names: Vec<String> = missing.iter().map(name).collect();
    let enough = needed - there;
    lines.push(format!("  missing:    {}", names.join(", ")));
    lines.push(format!(
        "  next:       1. run `systemctl start biplane-controller` on their hosts: {enough} of them \
         {} enough",
        if enough == 1 { "is" } else { "are" }
    ));
    lines.push(format!(
        "              2. if it runs, check that it and {node} reach each other at the `peer` addresses in \
         cluster.toml;"
    ));
    lines.push("                 both logs say which controllers they cannot reach".to_owned());
    lines.push(
        "              3. if a controller has lost its disk, leave it stopped: it must not vote with an old copy or an \
         empty directory"
        .to_owned(),
    );
    lines.push("              4. if a majority has lost its disks, follow".to_owned());
    lines.push("                 docs/guides/backup-and-recovery.md".to_owned());
    lines
}
