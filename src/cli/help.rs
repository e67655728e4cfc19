//! The overview of `biplane --help`, and tips for commands that do not exist.

use std::ffi::OsString;
use std::fmt::Write as _;

use clap::error::{ContextKind, ContextValue};

/// The commands by topic, with the daily ones first.
const SECTIONS: [(&str, &[&str]); 8] = [
    ("Look", &["status", "ready", "explain", "alarms", "events", "compare", "report", "console"]),
    (
        "Act",
        &[
            "switch",
            "switchover",
            "pending",
            "approve",
            "deny",
            "ack",
            "freeze",
            "thaw",
            "exclude",
            "include",
            "evacuate",
        ],
    ),
    ("Rehearse", &["demo", "drill", "dependencies", "shift", "simulate", "replay", "backtest"]),
    ("Set up", &["init", "config", "database", "notify"]),
    ("Run", &["controller", "gateway", "agent", "driver", "observer", "mcp"]),
    ("Control access", &["login", "logout", "token", "certificate", "audit"]),
    ("Maintain", &["backup", "restore", "recover", "upgrade"]),
    ("Shell", &["completions", "man"]),
];

/// Words that people try, each with the command that they probably need.
const GUESSES: &[(&[&str], &str)] = &[
    (&["resume", "enable", "unpause"], "`biplane thaw GROUP` allows automatic failovers again"),
    (&["silence", "mute"], "`biplane ack ALARM` acknowledges one of `biplane alarms`"),
    (&["history", "switchovers", "failovers"], "`biplane switchover list` lists past switchovers"),
    (&["failback", "move", "promote"], "`biplane switch GROUP` moves a group to the other plane"),
    (
        &["rollback", "undo", "cancel", "abort"],
        "`biplane switchover abort last` stops a switchover; `biplane switch GROUP` switches back",
    ),
    (
        &["list", "ls", "ps", "health", "info", "show", "groups", "planes", "watch"],
        "`biplane status` shows groups, planes, controllers and gateways",
    ),
    (&["why"], "`biplane explain GROUP` says why a group switched or did not"),
    (&["alert", "alerts"], "`biplane alarms` lists open alarms"),
    (&["log", "logs"], "`biplane events` shows what has happened"),
    (&["reject"], "`biplane deny GROUP` refuses a failover that waits for approval"),
    (
        &["maintenance", "pause", "disable", "stop"],
        "`biplane freeze GROUP` suspends failovers; `biplane evacuate PLANE` empties a plane",
    ),
    (
        &["check", "validate", "apply", "reload"],
        "see `biplane config check` and `biplane config apply`",
    ),
    (&["ui", "dashboard"], "`biplane console` prints a link to the web console"),
    (&["version"], "`biplane --version` prints the version"),
];

/// Replaces the list of commands in the help of `biplane` with one in sections.
pub(crate) fn with_sections(biplane: clap::Command) -> clap::Command {
    let (heading, literal) =
        (biplane.get_styles().get_header(), biplane.get_styles().get_literal());
    let mut template = String::from("{about-with-newline}\n{usage-heading} {usage}\n\n");
    for (title, names) in SECTIONS {
        let _ = writeln!(template, "{heading}{title}:{heading:#}");
        for name in names {
            let command = biplane.find_subcommand(name).expect("a test compares the names");
            let about = command.get_about().map(ToString::to_string).unwrap_or_default();
            let _ = writeln!(template, "  {literal}{name:<12}{literal:#} {about}");
        }
        template.push('\n');
    }
    let _ = write!(template, "{heading}Options:{heading:#}\n{{options}}{{after-help}}");
    biplane.help_template(template)
}

/// Replaces clap's list of similar spellings with a tip, if the meaning of an unknown command is
/// clear.
pub(crate) fn with_tip(mut error: clap::Error, args: &[OsString]) -> clap::Error {
    let Some(ContextValue::String(word)) = error.get(ContextKind::InvalidSubcommand) else {
        return error;
    };
    let root = crate::command_line();
    let before = args.iter().take_while(|arg| **arg != **word);
    let parent = before.filter_map(|arg| root.find_subcommand(arg)).last();
    let tip = match (parent.map(clap::Command::get_name), word.as_str()) {
        // A misspelt `abort` must not get the tip to start something.
        (Some(_), _) if error.get(ContextKind::SuggestedSubcommand).is_some() => return error,
        (Some("switchover"), _) => "`biplane switch GROUP` starts a switchover",
        (Some("drill"), _) => "`biplane drill start GROUP` starts a drill",
        (Some("shift"), _) => "`biplane shift start GROUP` starts a gradual shift",
        (Some("config"), "validate" | "test") => "`biplane config check FILE` checks a file",
        (Some(_), _) => return error,
        (None, word) => match GUESSES.iter().find(|(words, _)| words.contains(&word)) {
            Some((_, tip)) => {
                error.remove(ContextKind::SuggestedSubcommand);
                tip
            }
            None => return error,
        },
    };
    error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    error
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Command, command_line, parse};

    fn parsed(line: &str) -> Result<Command, String> {
        let args = std::iter::once("biplane").chain(line.split(' ')).map(OsString::from);
        parse(args).map(|cli| cli.command).map_err(|error| error.to_string())
    }

    #[test]
    fn every_visible_command_is_in_one_section() {
        let root = command_line();
        let visible = root.get_subcommands().filter(|it| !it.is_hide_set());
        let mut visible: Vec<&str> = visible.map(clap::Command::get_name).collect();
        let mut listed: Vec<&str> = SECTIONS.iter().flat_map(|(_, it)| *it).copied().collect();
        visible.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, visible);
    }

    #[test]
    fn overview_fits_80_columns_and_has_no_old_names() {
        let help = command_line().term_width(80).render_help().to_string();
        assert!(help.lines().all(|line| line.len() <= 80), "{help}");
        for old in ["node", "member", "holder", "drain", "undrain"] {
            assert!(!help.split_whitespace().any(|word| word == old), "{old}");
        }
    }

    #[test]
    fn old_names_and_natural_guesses_run_the_same_command() {
        for (line, same) in [
            ("node node.toml", "controller node.toml"),
            ("drain east --for 1h", "exclude east --for 1h"),
            ("undrain east", "include east"),
            ("failover shop --to west", "switch shop --to west"),
            ("unfreeze shop", "thaw shop"),
        ] {
            let command = |line| format!("{:?}", parsed(line).unwrap());
            assert_eq!(command(line), command(same));
        }
        assert!(matches!(parsed("member list"), Ok(Command::Member(_))));
        assert!(matches!(parsed("holder remove db-1"), Ok(Command::Holder(_))));
    }

    #[test]
    fn unknown_command_gets_a_tip_that_suits_its_place() {
        let error = |line| parsed(line).unwrap_err();
        assert!(error("--dir prod history").contains("`biplane switchover list`"));
        assert!(error("switchover shop --to west").contains("`biplane switch GROUP`"));
        assert!(!error("drill abotr").contains("drill start"));
        assert!(!error("token show").contains("`biplane status`"));
    }
}
