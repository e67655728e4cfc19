//! Checks the replication between the two servers.

use biplane_model::MaxLoss;

use super::Findings;
use super::server::Server;
use crate::engine::{Finding, Topology};
use crate::mysql::concerns;
use crate::mysql::follow::{QUICK_RECONNECT, SILENCE_SECONDS};
use crate::mysql::semisync;
use crate::mysql::session::Failure;
use crate::mysql::snapshot::{Channel, Snapshot};

pub(super) async fn check(
    own: &mut Server,
    other: &mut Server,
    topology: &Topology,
    findings: &mut Findings,
) -> Result<(), Failure> {
    for variable in ["server_id", "server_uuid"] {
        if own.variables.text(variable) == other.variables.text(variable) {
            let advice = "check the endpoints, and give each server its own";
            findings.error(format!("both servers have the same {variable}"), advice);
        }
    }
    let casing = "lower_case_table_names";
    if own.variables.text(casing) != other.variables.text(casing) {
        findings.error(format!("the servers differ in {casing}"), "initialise the replica again");
    }
    check_versions(own.session.version(), other.session.version(), findings);
    let (primary, standby) = match (own.snapshot.is_writable, other.snapshot.is_writable) {
        (true, false) => (own, other),
        (false, true) => (other, own),
        (true, true) => {
            let advice = "run SET GLOBAL super_read_only = ON on the replica";
            findings.error("both servers accept writes", advice);
            return Ok(());
        }
        (false, false) => {
            let advice =
                "before the agents' first start, run SET GLOBAL read_only = OFF on the source";
            findings.warning("neither server accepts writes", advice);
            return Ok(());
        }
    };
    // The primary is read last, so it has all that the standby has received from it.
    primary.snapshot = Snapshot::read(&mut primary.session).await?;
    check_roles(primary, standby, findings);
    if topology.max_loss == MaxLoss::None {
        check_acknowledgements(primary, standby, findings).await?;
    }
    check_other_replicas(primary, standby, findings).await?;
    let query =
        "SELECT COUNT(*) AS events FROM information_schema.EVENTS WHERE STATUS <> 'DISABLED'";
    if primary.session.row(query).await?.number("events") > 0 {
        let advice = "after a switchover, run ALTER EVENT … ENABLE on the new primary";
        findings.warning("MySQL disables scheduled events on a replica", advice);
    }
    Ok(())
}

/// Names the further replicas of the primary, and the programs that read its binary log.
async fn check_other_replicas(
    primary: &mut Server,
    standby: &Server,
    findings: &mut Findings,
) -> Result<(), Failure> {
    let query = "SELECT DISTINCT CONCAT(USER, '@', SUBSTRING_INDEX(HOST, ':', 1)) AS reader \
         FROM information_schema.PROCESSLIST WHERE COMMAND LIKE 'Binlog Dump%' ORDER BY reader";
    let readers = primary.session.rows(query).await?;
    if readers.len() > usize::from(standby.snapshot.channel.is_some()) {
        let readers: Vec<_> = readers.iter().map(|it| it.text("reader")).collect();
        let text = format!(
            "the agents move only the standby, of those that read the primary's binary log: {}",
            readers.join(", ")
        );
        let advice = "with SOURCE_AUTO_POSITION = 1, the others go on through the old primary. To \
             outlive its loss, let them connect through a gateway";
        findings.warning(text, advice);
    }
    Ok(())
}

fn check_versions(own: (u16, u16, u16), other: (u16, u16, u16), findings: &mut Findings) {
    /// The first version that clones from other patch releases of its series.
    const ANY_PATCH: (u16, u16, u16) = (8, 0, 37);
    if own != other && ((own.0, own.1) != (other.0, other.1) || own.min(other) < ANY_PATCH) {
        let text = "the versions differ, so neither server can clone the other";
        findings.warning(text, "run the same version of MySQL on both planes");
    }
}

fn check_roles(primary: &Server, standby: &Server, findings: &mut Findings) {
    let name = &standby.name;
    if primary.snapshot.channel.is_some() {
        let advice = "run STOP REPLICA and RESET REPLICA ALL on the primary";
        findings.error("the primary is itself a replica", advice);
    }
    if !standby.snapshot.is_closed {
        let advice = "run SET GLOBAL super_read_only = ON there";
        findings.error(format!("administrators can write on {name}, the standby"), advice);
    }
    let errant = standby.snapshot.executed.minus(&primary.snapshot.logged());
    if !errant.is_empty() {
        let advice = "commit an empty transaction for each GTID on the primary if they changed no \
             rows, or discard them with `biplane database rejoin`";
        findings.error(format!("{name} has transactions that the primary lacks: {errant}"), advice);
    }
    match &standby.snapshot.channel {
        Some(channel) if [primary.snapshot.uuid.as_str(), ""].contains(&channel.source_uuid()) => {
            check_channel(standby, channel, findings);
        }
        _ => {
            let advice = "its agent will make it a replica, by a fresh copy if necessary";
            findings.warning(format!("{name} does not replicate from the primary"), advice);
        }
    }
}

fn check_channel(standby: &Server, channel: &Channel, findings: &mut Findings) {
    let (name, status) = (&standby.name, &channel.status);
    let change = |options: &str| {
        format!("there, run STOP REPLICA; CHANGE REPLICATION SOURCE TO {options}; START REPLICA")
    };
    match channel.problem() {
        Some(problem) => findings.error(format!("{name}: {problem}"), "repair replication there"),
        None => findings.passed(format!("{name} replicates from the primary")),
    }
    if !status.is_on("Auto_Position") {
        let text = format!("{name} replicates by file and offset");
        findings.error(text, change("SOURCE_AUTO_POSITION = 1"));
    }
    findings.0.extend(concerns::of_channel(name, channel).into_iter().map(Finding::from));
    let silence = standby.variables.number("replica_net_timeout");
    if status.number("Connect_Retry").max(silence) > 2 * SILENCE_SECONDS {
        let advice = format!(
            "{}; SET PERSIST replica_net_timeout = {SILENCE_SECONDS}",
            change(QUICK_RECONNECT)
        );
        findings.warning(format!("{name} reconnects slowly after a cut"), advice);
    }
}

async fn check_acknowledgements(
    primary: &mut Server,
    standby: &mut Server,
    findings: &mut Findings,
) -> Result<(), Failure> {
    let replica = semisync::status(&mut standby.session).await?;
    if standby.snapshot.channel.is_some() && !replica.is_on("Rpl_semi_sync_replica_status") {
        let advice = "there, run SET PERSIST rpl_semi_sync_replica_enabled = ON; \
             STOP REPLICA IO_THREAD; START REPLICA IO_THREAD";
        findings.warning(format!("{} does not acknowledge transactions yet", standby.name), advice);
    }
    let source = semisync::status(&mut primary.session).await?;
    let expected = u64::from(replica.is_on("Rpl_semi_sync_replica_status"));
    if source.number("Rpl_semi_sync_source_clients") > expected {
        let advice = "turn rpl_semi_sync_replica_enabled off on all replicas but the standby";
        findings.error("another replica can acknowledge a commit that the standby lacks", advice);
    }
    Ok(())
}
