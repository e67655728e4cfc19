//! Checks that the argument parser accepts every `biplane` command in the manual, in code blocks
//! and in prose.

use clap::Command;
use clap::error::ErrorKind;

use super::pages::Manual;
use super::transcript::entries;

/// Splits a shell line into the words of each simple command, without quotes, comments and
/// redirections.
fn simple_commands(line: &str) -> Vec<Vec<String>> {
    let (mut commands, mut words, mut word) = (Vec::new(), Vec::new(), String::new());
    let mut quote = None;
    for c in line.chars().chain([' ']) {
        match (quote, c) {
            (Some(open), _) if c == open => quote = None,
            (None, '"' | '\'') => quote = Some(c),
            (None, '#') if word.is_empty() => break,
            (None, ' ' | ';' | '&' | '|' | '(' | ')') => {
                words.extend((!word.is_empty()).then(|| std::mem::take(&mut word)));
                if c != ' ' {
                    commands.push(std::mem::take(&mut words));
                }
            }
            _ => word.push(c),
        }
    }
    commands.push(words);
    for words in &mut commands {
        let redirects = |word: &String| word.trim_start_matches('2').starts_with(['<', '>']);
        words.truncate(words.iter().position(redirects).unwrap_or(words.len()));
    }
    commands.retain(|words| !words.is_empty());
    commands
}

/// Returns the arguments if these words invoke `biplane`.
fn arguments(words: &[String]) -> Option<&[String]> {
    match words.first()?.as_str() {
        "biplane" => Some(&words[1..]),
        "ssh" => arguments(words.get(2..)?),
        "do" | "until" | "while" | "if" | "then" | "sudo" | "exec" => arguments(&words[1..]),
        variable if variable.contains('=') => arguments(&words[1..]),
        _ => None,
    }
}

fn commands_of(text: &str) -> Vec<Vec<String>> {
    entries(text).iter().flat_map(|entry| simple_commands(&entry.command)).collect()
}

fn parse(parser: &mut Command, arguments: &[String]) -> Result<(), clap::Error> {
    let filled = arguments.iter().map(|word| match word.as_str() {
        "GROUP" | "NAME" | "PLANE" | "OLD-PLANE" => "name",
        "ID" => "s1-0",
        word => word,
    });
    match parser.try_get_matches_from_mut(["biplane"].into_iter().chain(filled)) {
        Err(error) if error.use_stderr() => Err(error),
        _ => Ok(()),
    }
}

/// Returns whether the words only name a command and its options, as in "`biplane switch` warns
/// you".
fn is_mention(command: &Command, words: &[String]) -> bool {
    match words.first().and_then(|word| command.find_subcommand(word)) {
        Some(inner) => is_mention(inner, &words[1..]),
        None => words.iter().all(|word| word.starts_with("--")),
    }
}

fn has_option(command: &Command, name: &str) -> bool {
    let is_named = |it: &clap::Arg| {
        it.get_long() == Some(name) || it.get_all_aliases().is_some_and(|all| all.contains(&name))
    };
    command.get_arguments().any(is_named)
        || command.get_subcommands().any(|inner| has_option(inner, name))
}

/// Restores the start of a command that the prose abbreviates.
fn unabbreviated(span: &str) -> String {
    match span.split(' ').collect::<Vec<_>>()[..] {
        ["config", _, ..] => format!("biplane {span}"),
        [_, "ID" | "last", ..] => format!("biplane switchover {span}"),
        _ => span.to_owned(),
    }
}

fn faults(manual: &Manual) -> Vec<String> {
    let mut parser = biplane_cli::command_line();
    let mut faults = Vec::new();
    for block in &manual.blocks {
        for words in commands_of(&block.text).iter().filter_map(|words| arguments(words)) {
            let error = parse(&mut parser, words).err();
            faults.extend(error.map(|error| block.fault(format!("{words:?}: {error}"))));
        }
    }
    for span in &manual.spans {
        let commands = commands_of(&unabbreviated(&span.text));
        for words in commands.iter().filter_map(|words| arguments(words)) {
            let Err(error) = parse(&mut parser, words) else { continue };
            if error.kind() == ErrorKind::UnknownArgument || !is_mention(&parser, words) {
                faults.push(span.fault(format!("`{}`: {error}", span.text)));
            }
        }
        let option = span.text.strip_prefix("--").and_then(|rest| rest.split(' ').next());
        if let Some(name) = option.filter(|name| !has_option(&parser, name)) {
            faults.push(span.fault(format!("no command has the option --{name}")));
        }
    }
    faults
}

#[test]
fn parser_accepts_every_command_in_the_manual() {
    super::assert_none(&faults(&Manual::read()));
}

#[test]
fn invalid_command_in_page_is_detected() {
    for page in [
        "```sh\nbiplane swich shop\n```",
        "```sh\nbiplane switch\n```",
        "```sh\nann$ biplane freeze shop \\\n    --for soon\n```",
        "```sh\nfor m in a b; do biplane controller $m --fast 2> log & done\n```",
        "```sh\nssh host biplane controller\n```",
        "Run `biplane\nswitch shop --force`.",
        "Run `biplane token create ann`.",
        "See `biplane drill begin`.",
        "See `config show --lst`.",
        "| `repeat last` | repeats the step |",
        "Add `--cook 5m`.",
    ] {
        assert_eq!(faults(&Manual::of("page", page)).len(), 1, "{page}");
    }
}
