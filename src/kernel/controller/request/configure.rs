//! A client's request to replace the configuration.

use std::ops::ControlFlow;

use super::refusals::refusal;
use crate::controller::output::{ConfigPlan, Refusal, RefusalKind, Response};
use crate::controller::{ConfigRequest, limits};
use crate::ledger::{Cluster, Command, ConfigCommand, Ledger, Member, RequestKey};

/// Returns the command that replaces `config`, or the response if nothing has to be logged.
pub(crate) fn configure_command(
    ledger: &Ledger,
    config: &Cluster,
    key: RequestKey,
    by: String,
    change: &ConfigRequest,
) -> ControlFlow<Response, Command> {
    let version = ledger.config_version();
    let base = change.base.unwrap_or(version);
    let kept = ledger.configs().get(&version);
    let same = base == version && kept.is_some_and(|kept| kept.text == change.text);
    let command = Command::Reconfigure(ConfigCommand {
        request: key,
        by,
        reason: change.reason.clone(),
        base,
        text: change.text.clone(),
        cluster: Box::new(change.cluster.as_ref().clone()),
    });
    let against = config_refusal(ledger, base, &change.cluster, &command);
    if change.dry_run {
        let (changes, all) = ledger.changes_to(config, &change.cluster);
        // A repeat of the request that made the active configuration succeeds, so it has no
        // obstacle.
        let by = if let Command::Reconfigure(it) = &command { it.by.as_str() } else { "" };
        let in_force = same || ledger.is_repeated(base, &change.text, by);
        let obstacle = against.filter(|_| !in_force).map(|refusal| refusal.why);
        let effects = ledger.effects_of(config, &change.cluster);
        let plan = ConfigPlan {
            version,
            changes,
            all,
            removals: Some(effects.removals),
            notes: effects
                .notes
                .into_iter()
                .chain(ignored_addresses(config, &change.cluster))
                .collect(),
            in_force,
            obstacle: obstacle.map(|why| why.to_string()),
        };
        return ControlFlow::Break(Response::ConfigPlan(plan));
    }
    // A request with a stale base may be the retry of one that succeeded. Only applying it can show
    // that, so it is logged. Other refusals need no log entry.
    if let Some(refusal) = against.filter(|it| it.kind != RefusalKind::StaleConfiguration) {
        return ControlFlow::Break(Response::Refused(refusal));
    }
    if same {
        return ControlFlow::Break(Response::Configured { version, changed: false });
    }
    ControlFlow::Continue(command)
}

/// Returns a note for each controller whose addresses differ, since no change is listed for them.
fn ignored_addresses(active: &Cluster, new: &Cluster) -> impl Iterator<Item = String> {
    let differs = |it: &&Member| {
        active.members.get(&it.id).is_some_and(|was| {
            was.member_address != it.member_address
                || was.api_address != it.api_address
                || was.dns_address != it.dns_address
        })
    };
    new.members.values().filter(differs).map(|Member { name, .. }| {
        format!(
            "the file gives controller {name} another address, which `config apply` ignores: each controller reads the \
             addresses from its own cluster file when it starts"
        )
    })
}

/// Returns why a configuration would be refused in the current state. Used by both the request and
/// its dry run.
fn config_refusal(ledger: &Ledger, base: u64, new: &Cluster, command: &Command) -> Option<Refusal> {
    let judged = ledger.may_take(base, new).map_err(|reason| refusal(ledger, &reason));
    let stale = match judged {
        Err(refusal) if refusal.kind != RefusalKind::StaleConfiguration => {
            return Some(refusal);
        }
        judged => judged.err(),
    };
    let bytes = serde_json::to_vec(command).expect("commands hold only text keys: all JSON");
    if bytes.len() > limits::COMMAND_BYTES {
        let why = format!(
            "the configuration and its text take {} bytes of the log, more than {}",
            bytes.len(),
            limits::COMMAND_BYTES
        );
        let next = "remove services or comments".to_owned();
        return Some(Refusal { kind: RefusalKind::Unprocessable, why: why.into(), next });
    }
    stale
}

/// Returns the delay before a command is resent. It is longer for a configuration, which takes
/// longer to transfer.
pub(crate) const fn resend_after(command: &Command) -> std::time::Duration {
    match command {
        Command::Reconfigure(_) => limits::RESEND_CONFIG,
        Command::Members(command) if command.file().is_some() => limits::RESEND_CONFIG,
        _ => limits::RESEND,
    }
}
