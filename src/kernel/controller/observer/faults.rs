//! Builds the details of failed checks that accompany an observer's reports and health votes.

use std::collections::{BTreeMap, BTreeSet};

use biplane_model::{CheckName, HealthState, MemberId, Moment, ProbeFault, ServiceName};

use crate::health::{CheckSeen, CheckState, Prober};
use crate::ledger::{Command, Fault, SharedFault, limits};

/// Returns a `Faults` command that explains the unhealthy states in `commands`, if there are any.
pub(super) fn explain(
    observer: MemberId,
    prober: &Prober,
    now: Moment,
    commands: &[Command],
) -> Option<Command> {
    let mut unhealthy: BTreeSet<(&ServiceName, usize)> = BTreeSet::new();
    for command in commands {
        let (Command::Report { states, .. } | Command::Ballot { states, .. }) = command else {
            continue;
        };
        for (service, pair) in states {
            let bad =
                |plane: &usize| matches!(pair.0[*plane], HealthState::Down | HealthState::Degraded);
            unhealthy.extend((0..2).filter(bad).map(|plane| (service, plane)));
        }
    }
    let faults = group_by_fault(unhealthy.into_iter().filter_map(|(service, plane)| {
        let checks = prober.seen(service, now)?;
        Some((service, plane, worst(&checks[plane])?))
    }));
    (!faults.is_empty()).then_some(Command::Faults { observer, faults })
}

/// Returns the newest error of the first check that is down, or else the latency limit of the first
/// that is slow.
fn worst(checks: &BTreeMap<CheckName, CheckSeen>) -> Option<Fault> {
    let in_state = |state: CheckState| checks.iter().filter(move |(_, seen)| seen.state == state);
    let failed = in_state(CheckState::Down).find_map(|(name, seen)| {
        let mut errors = seen.samples.iter().filter_map(|sample| sample.error.as_deref());
        // A check that could not be run says nothing about the service.
        let error = errors.find(|error| !ProbeFault::is_not_probed(error))?;
        Some(Fault::new(Some(name.clone()), error))
    });
    failed.or_else(|| {
        let (name, seen) = in_state(CheckState::Slow).next()?;
        Some(Fault::new(Some(name.clone()), &format!("slow: over {} ms", seen.slow_ms?)))
    })
}

/// Groups services by fault. Beyond [`limits::FAULTS_IN_FULL`] distinct faults, only the class
/// before the colon is kept, so that thousands of services that each quote their own address do not
/// fill the log.
fn group_by_fault<'a>(
    all: impl Iterator<Item = (&'a ServiceName, usize, Fault)>,
) -> Vec<SharedFault> {
    let mut shared: BTreeMap<(usize, Fault), Vec<ServiceName>> = BTreeMap::new();
    for (service, plane, fault) in all {
        let mut key = (plane, fault);
        if shared.len() >= limits::FAULTS_IN_FULL && !shared.contains_key(&key) {
            key.1 = Fault::new(None, key.1.saw.split(':').next().unwrap_or_default());
        }
        shared.entry(key).or_default().push(service.clone());
    }
    let listed = |((plane, fault), services)| SharedFault { plane, fault, services };
    shared.into_iter().map(listed).collect()
}

#[cfg(test)]
mod tests {
    use biplane_model::ProbeFault;

    use super::*;
    use crate::health::SampleSeen;

    fn check(state: &str, newest_first: &[Option<ProbeFault>]) -> CheckSeen {
        let sample = |fault: &Option<ProbeFault>| SampleSeen {
            ago_ms: 0,
            took_us: 0,
            error: fault.as_ref().map(ToString::to_string),
        };
        let mut seen: CheckSeen = serde_json::from_str(
            r#"{"state":"","streak":1,"fall":1,"rise":2,"interval_ms":1,"timeout_ms":1,"slow_ms":200,"samples":[]}"#,
        )
        .unwrap();
        (seen.state, seen.samples) = (state.to_owned(), newest_first.iter().map(sample).collect());
        seen
    }

    #[test]
    fn newest_real_failure_takes_precedence_over_slow_check() {
        let unmade = Some(ProbeFault::NotProbed("no sockets".to_owned()));
        let down =
            check("down", &[unmade, None, Some(ProbeFault::TimedOut), Some(ProbeFault::Refused)]);
        let name = |name| CheckName::new(name).unwrap();
        let mut checks = BTreeMap::from([(name("a"), check("slow", &[None])), (name("b"), down)]);
        assert_eq!(worst(&checks), Some(Fault::new(Some(name("b")), "timed out")));
        checks.remove(&name("b"));
        assert_eq!(worst(&checks), Some(Fault::new(Some(name("a")), "slow: over 200 ms")));
    }

    #[test]
    fn many_distinct_faults_take_little_more_space_than_service_names() {
        let services: Vec<ServiceName> =
            (0..10_000).map(|n| ServiceName::new(&format!("service-{n}")).unwrap()).collect();
        let faults = group_by_fault(services.iter().map(|service| {
            let saw = ProbeFault::WrongAnswer(format!("{service} {}", "x".repeat(500)));
            (service, 0, Fault::new(CheckName::new("http").ok(), &saw.to_string()))
        }));
        assert_eq!(faults.iter().map(|it| it.services.len()).sum::<usize>(), services.len());
        assert_eq!(faults[0].fault, Fault::new(None, "wrong answer"));
        let bytes = serde_json::to_vec(&faults).unwrap().len();
        let names = serde_json::to_vec(&services).unwrap().len();
        assert!(bytes < names + 5_000, "{bytes} bytes, {names} of them names");
    }
}
