//! Parses `[timing]` and `[goals]`, and checks that a confirmation round (question) stays open long
//! enough.

use std::time::Duration;

use biplane_kernel::lease::Database;
use biplane_kernel::ledger::{Goals, Timing};

use super::super::limits;
use super::super::reader::Section;
use super::databases::Databases;
use super::services::Services;

pub(super) fn read(
    top: &Section<'_>,
    services: &Services,
    databases: &Databases<'_>,
) -> Option<Timing> {
    let section = top.section("timing");
    let time = |key: &'static str, limit: &limits::TimeLimit| {
        let default = || limit.default.unwrap_or(limit.min);
        section.as_ref().map_or_else(default, |s| s.time(key, limit))
    };
    let tick = time("tick", &limits::TICK);
    let heartbeat = time("heartbeat", &limits::HEARTBEAT);
    let election_min = time("election_min", &limits::ELECTION_MIN);
    let election_max = time("election_max", &limits::ELECTION_MAX);
    let asked =
        section.as_ref().and_then(|s| s.time_or_none("question_window", &limits::QUESTION_WINDOW));
    let (needed, why) = shortest_window(services, databases, election_max);
    let timing = Timing {
        tick,
        heartbeat,
        election_min,
        election_max,
        question_window: asked.unwrap_or(needed),
        observer_silence: time("observer_silence", &limits::OBSERVER_SILENCE),
        reference_interval: time("reference_interval", &limits::REFERENCE_INTERVAL),
        verify_timeout: time("verify_timeout", &limits::VERIFY_TIMEOUT),
        request_timeout: time("request_timeout", &limits::REQUEST_TIMEOUT),
    };
    if let Some(section) = &section {
        check(section, &timing, needed, &why);
        section.finish();
    }
    Some(timing)
}

/// Reads `[goals]`: the target times to detect, locate and recover from an outage, and the target
/// time between drills.
pub(super) fn read_goals(top: &Section<'_>) -> Goals {
    let Some(section) = top.section("goals") else { return Goals::default() };
    let goals = Goals {
        detect: section.time("detect", &limits::GOAL_DETECT),
        locate: section.time("locate", &limits::GOAL_LOCATE),
        recover: section.time("recover", &limits::GOAL_RECOVER),
        drill: section.time_or_none("drill", &limits::GOAL_DRILL),
    };
    section.finish();
    if !(goals.detect <= goals.locate && goals.locate <= goals.recover) {
        let what =
            "each time must be at least as long as the one before it: detect, locate, recover";
        section.fault(
            &section.place,
            "",
            what.to_owned(),
            "shorten the earlier goal, or lengthen the later one",
        );
    }
    goals
}

/// Returns the shortest valid `question_window`, with its formula as text. For every check, the
/// window must be at least `fall × interval + timeout + 2 × election_max`. `fall` is the number of
/// failures after which a service is down. The slow check of a database is exempt.
fn shortest_window(
    services: &Services,
    databases: &Databases<'_>,
    election_max: Duration,
) -> (Duration, String) {
    let mut needed = 2 * election_max;
    let mut why = format!("2 × {} (election_max)", limits::words(election_max));
    for (name, service) in &services.sound {
        let is_database = databases.values().any(|database| database.name == *name);
        for (check, settings) in &service.value.checks {
            if is_database && check.as_str() == Database::SLOW_CHECK {
                continue;
            }
            let timeout = settings.targets.values().map(|t| t.timeout).max().unwrap_or_default();
            let span = settings.interval * settings.fall + timeout + 2 * election_max;
            if span > needed {
                needed = span;
                why = format!(
                    "{} × {} + {} + 2 × {} (fall × interval + timeout of {name}.{check}, election_max)",
                    settings.fall,
                    limits::words(settings.interval),
                    limits::words(timeout),
                    limits::words(election_max),
                );
            }
        }
    }
    (needed, why)
}

fn check(section: &Section<'_>, timing: &Timing, needed: Duration, why: &str) {
    let fault = |key: &str, what: String, write: &str| {
        section.fault(&section.place_of(key), key, what, write);
    };
    let words = limits::words;
    if !timing.heartbeat.as_micros().is_multiple_of(timing.tick.as_micros().max(1)) {
        let what = format!("is not a multiple of tick ({})", words(timing.tick));
        fault("heartbeat", what, "write a multiple of tick");
    }
    if timing.election_min < 3 * timing.heartbeat {
        let least = words(3 * timing.heartbeat);
        let what = format!("is shorter than three heartbeats ({least})");
        fault("election_min", what, &format!("write \"{least}\" or more"));
    }
    if timing.election_max < timing.election_min + 2 * timing.tick {
        let least = words(timing.election_min + 2 * timing.tick);
        let what = "must be at least two ticks longer than election_min, so that controllers do not start elections together".to_owned();
        fault("election_max", what, &format!("write \"{least}\" or more"));
    }
    if timing.question_window < needed {
        let what = format!("is too short: it must be at least {} = {why}", words(needed));
        fault(
            "question_window",
            what,
            &format!("write \"{}\" or more, or leave it out", words(needed)),
        );
    }
    if timing.observer_silence < 2 * timing.election_max {
        let least = words(2 * timing.election_max);
        let what = format!(
            "is shorter than two elections ({least}): observers would count as unreachable at every election"
        );
        fault("observer_silence", what, &format!("write \"{least}\" or more"));
    }
}
