//! Enforces the role `proposer`, which can request approval of a planned switchover and nothing
//! else.
//!
//! The API checks roles first, and every controller checks this role again when it applies a
//! command. The ledger recognises a proposer by its token or, for certificates and token files, by
//! [`SwitchCommand::proposer`].

use biplane_model::{AccessRole, PrincipalName, reasons};

use crate::ledger::{
    Command, Ledger, MemberCommand, RefusalReason, RequestKey, Ruleset, SwitchCommand, TokenChange,
};

/// Returns whether the ledger has a token with this name and the role `proposer`.
fn has_proposer_token(ledger: &Ledger, name: &str) -> bool {
    let token = PrincipalName::new(name).ok().and_then(|name| ledger.tokens().get(&name));
    token.is_some_and(|token| token.role == AccessRole::Proposer)
}

/// Returns whether a proposer sent this command. Older rulesets ignore the flag, as older versions
/// do.
pub(crate) fn is_from_proposer(ledger: &Ledger, switch: &SwitchCommand) -> bool {
    ledger.has(Ruleset::V11) && (switch.proposer || has_proposer_token(ledger, &switch.by))
}

/// Returns the refusal if `by` is a proposer, and its command is not a proposal.
pub(crate) fn beyond_role(ledger: &Ledger, command: &Command, by: &str) -> Option<RefusalReason> {
    let proposer = match command {
        Command::Propose(_) | Command::Token { change: TokenChange::LogOut { .. }, .. } => false,
        Command::Switch(switch) => is_from_proposer(ledger, switch),
        _ => has_proposer_token(ledger, by),
    };
    proposer.then(|| RefusalReason::Proposer(reasons::proposer_only_proposes(&by)))
}

/// Returns the request key and the client name of a command, or `None` for commands from
/// controllers and agents.
pub(crate) fn author(command: &Command) -> Option<(RequestKey, &str)> {
    match command {
        Command::Switch(it) | Command::Propose(it) => Some((it.request, &it.by)),
        Command::Reconfigure(it) => Some((it.request, &it.by)),
        Command::Upgrade(it) => Some((it.request, &it.by)),
        Command::Intervene(it) => Some((it.request, &it.by)),
        Command::Drill(it) => Some((it.request, &it.by)),
        Command::SiteDrill(it) => Some((it.request, &it.by)),
        Command::Shift(it) => Some((it.request, &it.by)),
        Command::Steer(it) => Some((it.request, &it.by)),
        Command::Evacuate(it) => Some((it.request, &it.by)),
        Command::AbortEvacuation(it) => Some((it.request, &it.by)),
        Command::Members(MemberCommand::Request { request, by, .. })
        | Command::Token { request, by, .. }
        | Command::Freeze { request, by, .. }
        | Command::Drain { request, by, .. }
        | Command::Work { request, by, .. }
        | Command::Answer { request, by, .. }
        | Command::Acknowledge { request, by, .. }
        | Command::RemoveGateway { request, by, .. }
        | Command::RemoveHolder { request, by, .. }
        | Command::Rejoin { request, by, .. }
        | Command::Order { request, by, .. }
        | Command::AbortDrill { request, by, .. }
        | Command::Certify { request, by, .. } => Some((*request, by)),
        Command::Members(MemberCommand::Step { .. } | MemberCommand::Release { .. })
        | Command::Configure(_)
        | Command::ConfigText { .. }
        | Command::Tick {}
        | Command::Slow { .. }
        | Command::Raise { .. }
        | Command::RewindTime { .. }
        | Command::LoginsFailed { .. }
        | Command::Report { .. }
        | Command::Faults { .. }
        | Command::ObserverLost { .. }
        | Command::Question { .. }
        | Command::Ballot { .. }
        | Command::Decide { .. }
        | Command::Advance { .. }
        | Command::HookEnded { .. }
        | Command::WakeEnded { .. }
        | Command::Lag { .. }
        | Command::UsersFail { .. }
        | Command::Impact { .. }
        | Command::TrialFailed { .. }
        | Command::WayIn { .. }
        | Command::Withdraw { .. }
        | Command::HoldUsers { .. }
        | Command::Relieve(_)
        | Command::Standby(_)
        | Command::Lost { .. }
        | Command::FreezeWindow { .. }
        | Command::Ask { .. }
        | Command::AskOver { .. }
        | Command::Alarms { .. }
        | Command::Notified { .. }
        | Command::Outrank { .. }
        | Command::Scheduled { .. }
        | Command::CutShort { .. }
        | Command::JourneyCalled { .. }
        | Command::Compared { .. }
        | Command::Register { .. }
        | Command::Started { .. }
        | Command::Database { .. }
        | Command::Return { .. }
        | Command::ForgetSeats { .. }
        | Command::Dissolve { .. }
        | Command::AskDevice { .. }
        | Command::Confirm { .. }
        | Command::DeviceFailed { .. } => None,
    }
}
