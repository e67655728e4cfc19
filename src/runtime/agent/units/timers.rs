//! Tells each timer when it ran last, on either plane. Otherwise it would make up for the other plane's runs, or miss
//! one that fell into a move.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use biplane_model::{WallTime, whole_ms};

use super::members::Member;
use super::permits::DROP_IN;
use super::systemd::{Unit, UnitState};

/// systemd takes the time of a timer's file there for that of its last run.
const STAMPS: &str = "/var/lib/systemd/timers";

fn stamp(timer: &Unit) -> PathBuf {
    Path::new(STAMPS).join(format!("stamp-{}", timer.name))
}

pub(super) fn has_calendar(unit: &Unit) -> bool {
    !unit.value("TimersCalendar").is_empty()
}

/// Returns whether the timer's owner has asked for missed runs. The agent's drop-in hides that from `systemctl show`.
fn is_persistent(timer: &Unit) -> bool {
    let files = timer
        .names(&["FragmentPath", "DropInPaths"])
        .into_iter()
        .filter(|it| !Path::new(it).ends_with(DROP_IN));
    let text = Vec::from_iter(files.filter_map(|it| std::fs::read_to_string(it).ok())).join("\n");
    let mut settings = text
        .lines()
        .filter_map(|it| it.split_once('='))
        .filter(|(key, _)| key.trim() == "Persistent");
    settings.next_back().is_some_and(|(_, value)| {
        ["1", "yes", "y", "true", "t", "on"].contains(&&*value.trim().to_lowercase())
    })
}

fn calendars(members: &[Member]) -> impl Iterator<Item = &Unit> {
    members.iter().map(|it| &it.unit).filter(|it| has_calendar(it))
}

pub(super) fn set_last_run(timer: &Unit, time: SystemTime) -> Result<(), String> {
    let set = || -> io::Result<()> {
        std::fs::create_dir_all(STAMPS)?;
        std::fs::File::create(stamp(timer))?.set_modified(time)
    };
    set().map_err(|error| format!("cannot write to {STAMPS}: {error}"))
}

/// Returns the last run of each persistent timer on this host.
pub(super) fn last_runs(members: &[Member]) -> BTreeMap<String, WallTime> {
    let last_run = |timer: &Unit| {
        let time = stamp(timer)
            .metadata()
            .ok()?
            .modified()
            .ok()?
            .duration_since(SystemTime::UNIX_EPOCH)
            .ok()?;
        // A time before the run would repeat it.
        Some((timer.name.clone(), WallTime(whole_ms(time) + 1)))
    };
    calendars(members).filter(|it| is_persistent(it)).filter_map(last_run).collect()
}

/// Prepares the timers that are about to start. `carried` has the last runs at the last move. Without it, this host's
/// own may be out of date, so nothing is made up for.
pub(super) fn prepare(
    members: &[Member],
    carried: Option<&BTreeMap<String, WallTime>>,
) -> Result<(), String> {
    let (own, now) = (last_runs(members), SystemTime::now());
    for timer in calendars(members).filter(|it| it.state() == UnitState::Down) {
        let last = carried
            .filter(|_| is_persistent(timer))
            .and_then(|it| it.get(&timer.name).max(own.get(&timer.name)));
        // systemd ignores a time in the future.
        set_last_run(
            timer,
            last.map_or(now, |it| now.min(SystemTime::UNIX_EPOCH + Duration::from_millis(it.0))),
        )?;
    }
    Ok(())
}
