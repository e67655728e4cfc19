//! `biplane status`: says what is wrong, what users get, and what to do.

use std::io::IsTerminal as _;
use std::time::Duration;

use biplane_kernel::controller::Status;
use biplane_kernel::ledger::PREVIOUS_RULESET;
use biplane_model::{GroupName, ServiceName, nearest};

use crate::client::reach;
use crate::exit::{Exit, Failure};
use crate::inspect::summary;
use crate::output::show;
use crate::team::{Team, TeamFilter};
use crate::{Context, block_on, output, typed, write_out};

const DEFAULT_SECONDS: &str = "2";

/// Arguments.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct StatusArgs {
    /// Show this group in full
    #[arg(value_parser = typed::name::<GroupName>, conflicts_with = "team")]
    group: Option<GroupName>,
    #[command(flatten)]
    filter: TeamFilter,
    /// Also show the tables of all groups, services, planes, controllers and gateways
    #[arg(long)]
    all: bool,
    /// Let one controller answer from its own state, which may be old. This also happens when there is no quorum
    #[arg(long)]
    stale: bool,
    /// Refresh every SECONDS until Ctrl-C
    #[arg(long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = DEFAULT_SECONDS)]
    #[arg(value_parser = watch)]
    watch: Option<Watch>,
}

/// The word after `--watch`. It is optional, so clap also takes the group for it.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Watch {
    Seconds(u64),
    Group(GroupName),
}

fn watch(word: &str) -> Result<Watch, &'static str> {
    let wrong = "write 1 to 3600 seconds";
    if word.starts_with(|c: char| c.is_ascii_digit()) {
        let seconds = word.parse().ok().filter(|seconds| (1..=3600).contains(seconds));
        return seconds.map(Watch::Seconds).ok_or(wrong);
    }
    typed::name(word).map(Watch::Group).map_err(|_| wrong)
}

/// Clears the terminal. It bypasses `print`, which would escape the control characters.
fn clear_screen() {
    write_out("\x1b[H\x1b[2J");
}

/// Prints the status, once or repeatedly.
pub(crate) fn run(args: &StatusArgs, context: &Context) -> Result<Exit, Failure> {
    let seconds = match &args.watch {
        None => return once(args, context),
        Some(Watch::Seconds(seconds)) => *seconds,
        Some(Watch::Group(group)) => {
            let (group, watch) = (Some(group.clone()), watch(DEFAULT_SECONDS).ok());
            return run(&StatusArgs { group, watch, ..args.clone() }, context);
        }
    };
    let dumb = std::env::var_os("TERM").is_some_and(|term| term == "dumb");
    let clears = std::io::stdout().is_terminal() && !dumb && !context.shared.json;
    loop {
        if clears {
            clear_screen();
        }
        // An error does not end `--watch`: it may be temporary.
        if let Err(failure) = once(args, context) {
            crate::eprint_line(&format!("{failure}\n"));
        }
        std::thread::sleep(Duration::from_secs(seconds));
    }
}

fn once(args: &StatusArgs, context: &Context) -> Result<Exit, Failure> {
    let reach = reach::Reach::open(&context.shared)?;
    let (mut status, refused) = block_on(reach.read::<Status>("/v1/status", args.stale))??;
    // An old controller answers without knowing why an upgraded one stays away.
    if status.config_version > 0 && (1..PREVIOUS_RULESET).contains(&status.ruleset) {
        let warning = "the cluster is older than a finished 0.4.0: restart no controller with this program before \
                       `biplane upgrade check` allows it";
        status.warnings.insert(0, warning.to_owned());
    }
    if let Some(group) = &args.group {
        // Without a quorum, this controller may not know the group yet.
        keep_only(&mut status, group).map_err(|unknown| refused.clone().unwrap_or(unknown))?;
    }
    if let Some(name) = &args.filter.team {
        let team = Team::of(&status, name).map_err(|unknown| refused.clone().unwrap_or(unknown))?;
        retain_groups(&mut status, |group| team.owns(group));
        status.team_alarms.retain(|it, _| it == name);
    }
    let tables = if args.group.is_some() || args.filter.team.is_some() {
        show::status_of_groups
    } else {
        show::status
    };
    output(context.shared.json, &status, || {
        let scope = summary::scope(args.group.as_ref(), &args.filter);
        match summary::fetch(&reach, scope, args.stale || refused.is_some()) {
            Some(found) if !args.all && args.group.is_none() => {
                show::summary::status(&found, &status)
            }
            Some(found) if status.quorum => show::summary::full(&found) + &tables(&status),
            _ => tables(&status),
        }
    })?;
    if let Some(advice) = block_on(reach.outdated_addresses())? {
        crate::eprint_line(&format!("warning: {advice}"));
    }
    refused.map_or(Ok(Exit::Done), Err)
}

fn keep_only(status: &mut Status, group: &GroupName) -> Result<(), Failure> {
    let names = || status.groups.iter().map(|it| it.name.as_str());
    if !names().any(|name| name == group.as_str()) {
        let database = ServiceName::new(group.as_str()).ok();
        let owner = database.and_then(|it| crate::database::named(&status.groups, &it).ok());
        let next = match (owner, nearest(group.as_str(), names())) {
            (Some((owner, _)), _) => format!("that is a database: run `biplane status {owner}`"),
            (None, Some(near)) => format!("did you mean `{near}`?"),
            (None, None) => "`biplane status` lists the groups".to_owned(),
        };
        return Err(Failure::failed(format!("there is no group `{group}`"), next));
    }
    retain_groups(status, |name| name == group);
    Ok(())
}

fn retain_groups(status: &mut Status, is_kept: impl Fn(&GroupName) -> bool) {
    status.groups.retain(|it| is_kept(&it.name));
    status.gateways.retain_mut(|gateway| {
        gateway.groups.retain(|name, _| is_kept(name));
        !gateway.groups.is_empty()
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::capture::printed_by;

    #[test]
    fn word_after_watch_is_a_time_or_the_group() {
        assert_eq!(watch("5"), Ok(Watch::Seconds(5)));
        assert_eq!(watch("Shop"), Ok(Watch::Group(GroupName::new("shop").unwrap())));
        assert!(watch("0").is_err() && watch("5s").is_err());
    }

    #[test]
    fn watch_clears_the_screen_with_real_escape_characters() {
        assert_eq!(printed_by(clear_screen).1.out, "\x1b[H\x1b[2J");
    }
}
