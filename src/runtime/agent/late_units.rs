//! Kills the units for which a `fence` hook waits. `systemctl stop` takes as long as a unit likes, and to kill that
//! command at the hook's deadline would end nothing.

use std::convert::Infallible;
use std::path::Path;
use std::time::Duration;

use biplane_io::agent::{cgroups_by_name, process, signal_cgroup};
use biplane_model::Moment;
use rustix::process::Signal;
use tokio::time::sleep;

use super::units::systemctl;
use crate::clock::Clock;

/// The units are killed this long before the hook's deadline, or after half of a shorter time.
const BEFORE_DEADLINE: Duration = Duration::from_millis(1_250);
const POLL: Duration = Duration::from_millis(50);

/// Returns the units that a command stops on this host.
fn stopped_by(words: &[String]) -> Vec<String> {
    let Some((program, words)) = words.split_first() else { return Vec::new() };
    let is_elsewhere = |it: &String| {
        ["--user", "-H", "-M", "--host", "--machine"].iter().any(|option| it.starts_with(option))
    };
    if !Path::new(program).ends_with("systemctl") || words.iter().any(is_elsewhere) {
        return Vec::new();
    }
    words
        .iter()
        .skip_while(|it| *it != "stop")
        .skip(1)
        .filter(|it| !it.starts_with('-'))
        .cloned()
        .collect()
}

/// `leader` is the hook's process, and `by` its deadline.
pub(super) async fn hurry_units(leader: u32, by: Moment) -> Infallible {
    let left = by.since(Clock.now());
    sleep(left - BEFORE_DEADLINE.min(left / 2)).await;
    loop {
        let units = Vec::from_iter(
            process::in_group(leader)
                .into_iter()
                .flat_map(|it| stopped_by(&process::command_line(it))),
        );
        if !units.is_empty() {
            let names =
                systemctl(&["show", "--property=Id", "--value"], &units).await.unwrap_or_default();
            let cgroups = cgroups_by_name();
            for (name, cgroup) in names.lines().filter_map(|it| cgroups.get_key_value(it)) {
                tracing::warn!("the hook `fence` still waits for {name}, which is killed");
                signal_cgroup(cgroup, Signal::KILL);
            }
        }
        sleep(POLL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_units_that_this_host_stops_are_found() {
        let units =
            |line: &str| stopped_by(&Vec::from_iter(line.split(' ').map(str::to_owned))).join(" ");
        assert_eq!(
            units("/usr/bin/systemctl -q stop --no-warn db worker.service"),
            "db worker.service"
        );
        for line in [
            "systemctl start db",
            "systemctl -H other stop db",
            "systemctl --user stop db",
            "docker stop db",
        ] {
            assert_eq!(units(line), "", "{line}");
        }
    }
}
