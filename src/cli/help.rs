//! The overview of `biplane --help`, and tips for commands that do not exist.

use std::ffi::OsString;
use std::fmt::Write as _;

use clap::error::{ContextKind, ContextValue, ErrorKind};

/// The commands on one topic.
struct Section {
    title: &'static str,
    commands: &'static [&'static str],
}

/// The commands in `biplane --help`: those that the production guide needs, daily ones first.
const BASIC: &[Section] = &[
    Section {
        title: "Look",
        commands: &["status", "ready", "explain", "alarms", "report", "console"],
    },
    Section {
        title: "Act",
        commands: &["switch", "approve", "deny", "ack", "freeze", "thaw", "drill"],
    },
    Section {
        title: "Set up",
        commands: &[
            "demo",
            "setup",
            "apply",
            "init",
            "config",
            "notify",
            "controller",
            "gateway",
            "agent",
        ],
    },
    Section {
        title: "Maintain",
        commands: &["host", "database", "files", "certificate", "backup", "restore", "upgrade"],
    },
];

/// All other commands, which `biplane help advanced` lists.
const ADVANCED: &[Section] = &[
    Section { title: "Look closer", commands: &["events", "pending", "compare", "dependencies"] },
    Section {
        title: "Move traffic",
        commands: &["switchover", "shift", "work", "evacuate", "exclude", "include"],
    },
    Section { title: "Test a policy", commands: &["simulate", "replay", "backtest"] },
    Section { title: "Run", commands: &["driver", "observer", "mcp"] },
    Section { title: "Control access", commands: &["login", "logout", "token", "audit"] },
    Section { title: "Other", commands: &["recover", "completions", "man"] },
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
    (&["member", "members"], "`biplane controller` lists, replaces and moves controllers"),
    (&["holder"], "`biplane agent remove NAME` removes an agent"),
    (&["drain"], "`biplane exclude PLANE` excludes a plane as a target"),
    (&["undrain"], "`biplane include PLANE` ends an exclusion"),
    (&["why"], "`biplane explain GROUP` says why a group switched or did not"),
    (&["alert", "alerts"], "`biplane alarms` lists open alarms"),
    (&["log", "logs"], "`biplane events` shows what has happened"),
    (&["reject"], "`biplane deny GROUP` refuses a failover that waits for approval"),
    (
        &["maintenance", "pause", "disable", "stop"],
        "`biplane freeze GROUP` suspends failovers; `biplane evacuate PLANE` empties a plane",
    ),
    (&["check", "validate", "reload"], "see `biplane config check` and `biplane config apply`"),
    (&["ui", "dashboard"], "`biplane console` prints a link to the web console"),
    (&["version"], "`biplane --version` prints the version"),
];

/// Shortens the help of `biplane` to the basic commands, and adds the topic `advanced`.
pub(crate) fn with_sections(biplane: clap::Command) -> clap::Command {
    let heading = biplane.get_styles().get_header();
    let template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{}\
         If something is wrong, begin with `biplane status`.\n\
         `biplane help advanced` lists the other commands.\n\n\
         {heading}Options:{heading:#}\n{{options}}{{after-help}}",
        listing(&biplane, BASIC)
    );
    let rest = listing(&biplane, ADVANCED) + "`biplane help COMMAND` explains a command.";
    let topic = clap::Command::new("advanced").hide(true).arg_required_else_help(true);
    biplane.help_template(template).subcommand(topic.help_template(rest))
}

fn listing(biplane: &clap::Command, sections: &[Section]) -> String {
    let (heading, literal) =
        (biplane.get_styles().get_header(), biplane.get_styles().get_literal());
    let mut text = String::new();
    for Section { title, commands } in sections {
        let _ = writeln!(text, "{heading}{title}:{heading:#}");
        for name in *commands {
            let command = biplane.find_subcommand(name).expect("a test compares the names");
            let about = command.get_about().map(ToString::to_string).unwrap_or_default();
            let _ = writeln!(text, "  {literal}{name:<12}{literal:#} {about}");
        }
        text.push('\n');
    }
    text
}

/// Returns a tip for a value that was typed without its option, as in `biplane switch shop west`.
fn missing_option(error: &clap::Error, args: &[OsString]) -> Option<String> {
    let ContextValue::String(word) = error.get(ContextKind::InvalidArg)? else { return None };
    if error.kind() != ErrorKind::UnknownArgument || word.starts_with('-') {
        return None;
    }
    let root = crate::command_line();
    let command = args.iter().fold(&root, |at, arg| at.find_subcommand(arg).unwrap_or(at));
    let is_number = word.starts_with(|c: char| c.is_ascii_digit());
    command.get_arguments().find_map(|option| {
        let (long, value) = (option.get_long()?, option.get_value_names()?.first()?.as_str());
        let what = match (long, value) {
            ("for", _) if is_number => "the duration",
            ("to", "PLANE") if !is_number => "the target plane",
            ("group", _) if !is_number => "the group",
            _ => return None,
        };
        Some(format!("name {what} with `--{long} {value}`"))
    })
}

/// Replaces clap's list of similar spellings with a tip, if the meaning of an unknown command or
/// argument is clear.
pub(crate) fn with_tip(mut error: clap::Error, args: &[OsString]) -> clap::Error {
    let Some(ContextValue::String(word)) = error.get(ContextKind::InvalidSubcommand) else {
        if let Some(tip) = missing_option(&error, args) {
            error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
        }
        return error;
    };
    let root = crate::command_line();
    let before = args.iter().take_while(|arg| **arg != **word);
    let parent = before.filter_map(|arg| root.find_subcommand(arg)).last();
    let tip = match (parent.map(clap::Command::get_name), word.as_str()) {
        (Some("config"), "reload" | "load" | "set" | "edit" | "update" | "push") => {
            error.remove(ContextKind::SuggestedSubcommand);
            "edit the cluster file, then run `biplane config apply FILE`"
        }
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
        let mut listed: Vec<&str> =
            BASIC.iter().chain(ADVANCED).flat_map(|it| it.commands).copied().collect();
        visible.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, visible);
    }

    #[test]
    fn overview_fits_80_columns_and_has_no_old_names() {
        let help = command_line().term_width(80).render_help().to_string()
            + &parsed("help advanced").unwrap_err();
        assert!(help.lines().all(|line| line.len() <= 80), "{help}");
        for old in ["node", "member", "holder", "drain", "undrain"] {
            assert!(!help.split_whitespace().any(|word| word == old), "{old}");
        }
    }

    #[test]
    fn aliases_run_the_same_command() {
        for (line, same) in [
            ("node controller.toml", "controller controller.toml"),
            ("failover shop --to west", "switch shop --to west"),
            ("unfreeze shop", "thaw shop"),
        ] {
            let command = |line| format!("{:?}", parsed(line).unwrap());
            assert_eq!(command(line), command(same));
        }
    }

    #[test]
    fn removed_command_is_refused_with_its_replacement() {
        for (line, tip) in [
            ("member list", "`biplane controller`"),
            ("holder remove db-1", "`biplane agent remove NAME`"),
            ("drain east", "`biplane exclude PLANE`"),
            ("undrain east", "`biplane include PLANE`"),
        ] {
            let error = parsed(line).unwrap_err();
            assert!(error.contains(tip), "{line}: {error}");
        }
    }

    #[test]
    fn unknown_command_gets_a_tip_that_suits_its_place() {
        let error = |line| parsed(line).unwrap_err();
        assert!(error("--dir prod history").contains("`biplane switchover list`"));
        assert!(error("switchover shop --to west").contains("`biplane switch GROUP`"));
        assert!(!error("drill abotr").contains("drill start"));
        assert!(!error("token show").contains("`biplane status`"));
    }

    #[test]
    fn advanced_commands_are_listed_apart_and_keep_their_help() {
        let help = |line: &str| parsed(line).unwrap_err();
        let (basic, advanced) = (help("--help"), help("help advanced"));
        assert!(basic.contains("\n  status ") && basic.contains("help advanced"), "{basic}");
        for name in ["backtest", "simulate", "replay", "mcp"] {
            let row = format!("\n  {name} ");
            assert!(advanced.contains(&row) && !basic.contains(&row), "{name}");
            assert!(help(&format!("help {name}")).contains(&format!("biplane {name}")));
        }
    }

    #[test]
    fn ordinary_mistake_names_the_option_or_command_that_was_meant() {
        for (line, tip) in [
            ("switch web east", "with `--to PLANE`"),
            ("--dir prod failover web to east", "with `--to PLANE`"),
            ("freeze web 1h", "with `--for "),
            ("drill list web", "with `--group "),
            ("config reload", "`biplane config apply FILE`"),
        ] {
            let error = parsed(line).unwrap_err();
            assert!(error.contains(tip), "{error}");
        }
        assert!(!parsed("switch web --typo").unwrap_err().contains("target plane"));
    }
}
