//! Turns the ledger's refusals into messages for operators, with advice on what to do next.

use biplane_model::{Field, GroupName, PlaneName, ReasonKind, RuleName, SwitchoverId, nearest};

use crate::controller::{Refusal, RefusalKind};
use crate::ledger::{Ledger, RefusalReason};
use crate::policy::Hold;

/// Converts a refusal of the ledger for a client. For an unknown name, suggests the closest known
/// one.
pub(crate) fn refusal(ledger: &Ledger, reason: &RefusalReason) -> Refusal {
    let (kind, next) = classify(reason);
    let next = match closest_name(ledger, reason) {
        Some(meant) => format!("did you mean `{meant}`? {next}"),
        None => next.to_owned(),
    };
    let next = match reason {
        RefusalReason::Split(group)
        | RefusalReason::KindHeld(group, _)
        | RefusalReason::RenameHeld(group, _)
        | RefusalReason::TwoPersons(group) => next.replace("GROUP", group.as_str()),
        RefusalReason::AskOpen(ask) => next.replace("ASK", &ask.to_string()),
        _ => next,
    };
    Refusal { kind, why: reason.reason(), next }
}

/// Puts the group and the target of a refused move into the advice, so that it can be typed as it is.
pub(super) fn name_move(refusal: &mut Refusal, group: &GroupName, to: &PlaneName) {
    refusal.next = refusal.next.replace("GROUP", group.as_str()).replace("PLANE", to.as_str());
}

fn closest_name<'a>(ledger: &'a Ledger, reason: &RefusalReason) -> Option<&'a str> {
    let config = ledger.config()?;
    match reason {
        RefusalReason::NoSuchGroup(name) => {
            nearest(name.as_str(), config.groups.keys().map(GroupName::as_str))
        }
        RefusalReason::NoSuchPlane(name) => {
            nearest(name.as_str(), config.planes.iter().map(|plane| plane.name.as_str()))
        }
        RefusalReason::NoSuchRule(name) => {
            nearest(name.as_str(), config.rules.keys().map(RuleName::as_str))
        }
        _ => None,
    }
}

/// Returns the class of a refusal and the advice for it.
fn classify(reason: &RefusalReason) -> (RefusalKind, &'static str) {
    use RefusalKind::{
        Conflict, NotFound, StaleConfiguration, StaleEpoch, Unavailable, Unprocessable,
    };
    match reason {
        RefusalReason::NoSuchGroup(_)
        | RefusalReason::NoSuchPlane(_)
        | RefusalReason::NoSuchSwitchover(_) => {
            (NotFound, "`biplane status` lists groups and planes")
        }
        RefusalReason::NoSuchTeam(_) => {
            (NotFound, "write `team` in the table of each of its groups first")
        }
        RefusalReason::NoSuchAlarm(_) => {
            (NotFound, "it may be over: `biplane alarms` lists open alarms")
        }
        RefusalReason::NoSuchAsk(_) => (NotFound, "`biplane pending` lists them"),
        RefusalReason::NoSuchDrill(_) => (NotFound, "`biplane drill list` shows them"),
        RefusalReason::NoSuchShift(_) => (NotFound, "`biplane shift list` shows them"),
        RefusalReason::StaleConfiguration { .. } => (
            StaleConfiguration,
            "`biplane config show` prints the active configuration: apply your change to that one",
        ),
        RefusalReason::StaleEpoch { .. } => {
            (StaleEpoch, "read the group again and check whether your request still applies")
        }
        RefusalReason::NotConfigured => {
            (Unavailable, "wait for the first leader: see `biplane status`")
        }
        RefusalReason::Fixed(_) => (
            Unprocessable,
            "leave it as `biplane config show` has it; `biplane controller replace` exchanges a controller",
        ),
        RefusalReason::NotExclusive(_) => {
            (Unprocessable, "leave the group out, or write kind = \"exclusive\"")
        }
        RefusalReason::NoScope => {
            (Unprocessable, "leave the groups and teams out, or make it an operator")
        }
        RefusalReason::KeyReused(_) => (
            Unprocessable,
            "use a new key for a new request (Idempotency-Key, or --key on the command line)",
        ),
        RefusalReason::NoSuchRule(_) => {
            (Unprocessable, "`biplane config show` has them under [rules]")
        }
        RefusalReason::Held(holds) => (Conflict, advice_on_holds(holds)),
        _ => (Conflict, advice_on_conflict(reason)),
    }
}

fn advice_on_holds(holds: &[Hold]) -> &'static str {
    let lacks_data_by = |kind: ReasonKind| {
        holds.iter().any(|hold| matches!(hold, Hold::TargetLacksData(why) if why.is_kind(kind)))
    };
    if holds.iter().any(|hold| matches!(hold, Hold::Follows(_))) {
        "switch the group that it follows: both then move"
    } else if holds.iter().any(|hold| matches!(hold, Hold::FollowerNotUp(_))) {
        "repair that group on the target; `biplane explain` with its name shows its checks. To switch anyway: \
         --forced --to PLANE"
    } else if holds.iter().any(|hold| matches!(hold, Hold::Rule(..))) {
        "follow the rule, or override it: --override RULE"
    } else if holds.iter().any(|hold| matches!(hold, Hold::TargetDrained(_))) {
        "allow the plane as a target again with `biplane include PLANE`; `biplane status` shows who excluded it. To \
             switch anyway: --forced --to PLANE"
    } else if lacks_data_by(ReasonKind::LagUnmeasured) {
        "repair the group's `replication` program. To switch without knowing how many writes are lost: \
         --forced --to PLANE --accept-loss any"
    } else if lacks_data_by(ReasonKind::DatabaseConcern) {
        "repair that first, because the standby does not get this data by itself. To switch anyway and lose it: \
         --forced --to PLANE --accept-loss any"
    } else if holds.iter().any(|hold| matches!(hold, Hold::TargetLacksData(_))) {
        "wait until the standby has caught up; `biplane status` shows it. To switch anyway and lose the missing \
         writes: --forced --to PLANE --accept-loss any. If the active host is lost, switch it off and add --host-is-off"
    } else if holds.contains(&Hold::InFlight) {
        "`biplane status` names the switchover; `biplane explain` with its id shows its progress"
    } else {
        "`biplane explain GROUP` shows which conditions are not met"
    }
}

/// Replaces [`advice_on_holds`], whose flags `biplane switchover resume` does not have.
pub(super) fn advice_on_held_resume(id: SwitchoverId, holds: &[Hold]) -> String {
    let is_excluded = holds.iter().any(|hold| matches!(hold, Hold::TargetDrained(_)));
    let remedy = if is_excluded { "run `biplane include PLANE`" } else { "remove the obstacle" };
    format!(
        "{id} stays paused: {remedy} and resume it, or end it with `biplane switchover abort {id}`"
    )
}

const fn advice_on_conflict(reason: &RefusalReason) -> &'static str {
    match reason {
        RefusalReason::Busy(..) => {
            "apply again when it has ended: `biplane explain last` shows its progress"
        }
        RefusalReason::WouldMove { .. } => {
            "a configuration change does not move users: write `renamed_from` for a renamed group, give a new group \
             the plane as its `preferred_plane`, or switch first"
        }
        RefusalReason::StillFenced(_) => {
            "apply again when `biplane events` says that the group no longer runs anywhere"
        }
        RefusalReason::RenameExclusive(_) => {
            "apply a file without the group, rename it in each agent.toml, then add it under its new name with \
             `renamed_from`: it resumes its plane. Its service is stopped in between"
        }
        RefusalReason::Split(_) => {
            "apply the file when the group is on one plane; `biplane shift start GROUP --to-split` splits it again"
        }
        RefusalReason::KindHeld(..) | RefusalReason::RenameHeld(..) => {
            "apply again when that is over: `biplane explain GROUP` shows it"
        }
        RefusalReason::NeedsRuleset(_) => {
            "upgrade every controller to this version, check that it runs, then run `biplane upgrade finish`"
        }
        RefusalReason::Behind(_) | RefusalReason::NoLossNamed => {
            "wait until the target has caught up, or skip the wait with --accept-loss TIME (or any): the missing data is \
             lost"
        }
        RefusalReason::Database(_) => "`biplane status` shows the state of each database",
        RefusalReason::NotPrepared => "`biplane explain last` shows the result of the hook",
        RefusalReason::NoWayBack(_) => {
            "let it continue, or switch to the plane that should be active (--forced)"
        }
        RefusalReason::NameTaken(_) => {
            "choose another name: entries in the audit log refer to this one"
        }
        RefusalReason::Oneself => "let another admin do it, so that one is left",
        RefusalReason::AlreadyThere(_) => "nothing needs to be done",
        RefusalReason::Lease(_)
        | RefusalReason::NoProof
        | RefusalReason::NotActive(_)
        | RefusalReason::MayHaveWritten(_) => {
            "`biplane status` shows which plane is active, and which agents have not confirmed that \
                they stopped"
        }
        RefusalReason::AskOpen(_) => {
            "`biplane approve ASK`, if you can confirm it too, or `biplane deny ASK`"
        }
        RefusalReason::TwoPersons(_) => {
            "request approval by another person: `biplane switch GROUP --with-approval`"
        }
        RefusalReason::DrillMustReturn(_) => {
            "wait until the drill has ended, or end it now with `biplane drill abort`; then try again"
        }
        RefusalReason::SamePerson(_) => {
            "two people must confirm it: ask another person to check and approve"
        }
        RefusalReason::MaybeSamePerson(_) => {
            "approve in the way that the request was made, by login or by token; or deny it, and let two people with \
             tokens start again"
        }
        RefusalReason::Proposer(_) => {
            "ask an operator to act; `biplane pending --all` lists earlier requests"
        }
        RefusalReason::Members(_) => "`biplane controller list` shows the controllers",
        RefusalReason::NoSuchDevice(..) => "see [devices] in `biplane config show`",
        RefusalReason::TooManyTokens => {
            "let programs of one kind share a token, and give people certificates"
        }
        RefusalReason::AskAnswered(..) => "`biplane pending` lists open approval requests",
        RefusalReason::DrillEnded(_) => "`biplane drill status` shows the result",
        RefusalReason::Evacuating(_) | RefusalReason::NoEvacuation => {
            "`biplane evacuate` shows the last one"
        }
        RefusalReason::NotNow(_) => {
            "`biplane explain last` shows the state of the newest switchover"
        }
        RefusalReason::ShiftIs(..) => "`biplane shift status` shows the progress",
        _ => "`biplane explain GROUP` shows which conditions are not met",
    }
}

#[cfg(test)]
mod tests {
    use biplane_model::reasons;

    use super::*;

    #[test]
    fn failing_replication_program_is_to_be_repaired_and_a_lag_waited_for() {
        let advice = |why| advice_on_holds(&[Hold::TargetLacksData(why)]);
        assert!(advice(reasons::lag_unmeasured(&"shop", &"exit 1")).starts_with("repair"));
        assert!(advice(reasons::lag(&900_u64)).starts_with("wait"));
    }
}
