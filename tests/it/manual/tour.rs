//! A tour runs the manual's code blocks in a shell, together with the steps that the pages leave to
//! the reader.

use std::time::{Duration, Instant};

use super::super::room::in_own_namespaces;
use super::pages::{Excerpt, Manual};
use super::shell::Shell;
use super::transcript::{Entry, entries, missing};

/// Timeout for a step that is retried.
const RETRY_TIMEOUT: Duration = Duration::from_secs(60);

/// A step of a tour. A block is identified by a part of its text.
#[derive(Clone, Copy, Debug)]
pub(super) enum Step {
    /// Selects the page of the following blocks.
    Page(&'static str),
    /// Runs each command of a block once. Each must succeed and print what the page shows.
    Run(&'static str),
    /// Like `Run`, but retries each command until it passes.
    Await(&'static str),
    /// Like `Await`, for a command that exits with 1.
    Fails(&'static str),
    /// Retries the command (second field) until its output matches the block (first field).
    OutputOf(&'static str, &'static str),
    /// Passes the block (first field) to the command (second field) on standard input.
    InputOf(&'static str, &'static str),
    /// Replaces a text in the next block, such as an ID or a long duration.
    Replace(&'static str, &'static str),
    /// Runs a command that is not in the manual.
    Do(&'static str),
    /// Retries a command that is not in the manual until it succeeds.
    Until(&'static str),
}

/// Pairs each step with its block, if it has one.
pub(super) fn resolve<'a>(
    manual: &'a Manual,
    tour: &[&[Step]],
) -> Vec<(Step, Option<&'a Excerpt>)> {
    let mut page = "";
    let with_block = |step| match step {
        Step::Page(name) => {
            page = name;
            (step, None)
        }
        Step::Run(part)
        | Step::Await(part)
        | Step::Fails(part)
        | Step::OutputOf(part, _)
        | Step::InputOf(part, _) => (step, Some(manual.block(page, part))),
        Step::Replace(..) | Step::Do(_) | Step::Until(_) => (step, None),
    };
    tour.concat().into_iter().map(with_block).collect()
}

/// Runs a tour, or fails if one of `tools` is missing. The test must run in its own namespaces.
/// Panics at the first step that fails.
pub(super) fn run_tour(tour: &[&[Step]], tools: &[&str]) {
    let mut shell = Shell::start();
    if let Some(tool) = tools.iter().find(|tool| shell.run(&format!("command -v {tool}")).0 != 0) {
        panic!("this test needs {tool}, which is not installed");
    }
    if let Err(fault) = follow(&mut shell, &Manual::read(), tour) {
        let (_, state) = shell.run("biplane status --all; tail -n 15 *.log");
        panic!("{fault}\n--- status and logs:\n{state}");
    }
}

fn follow(shell: &mut Shell, manual: &Manual, tour: &[&[Step]]) -> Result<(), String> {
    let mut replacements = Vec::new();
    for (step, block) in resolve(manual, tour) {
        if let Step::Replace(from, to) = step {
            replacements.push((from, to));
        }
        let Some(block) = block else {
            perform(shell, step, "")?;
            continue;
        };
        let mut text = block.text.clone();
        for (from, to) in replacements.drain(..) {
            if !text.contains(from) {
                return Err(block.fault(format!("the tour expects {from:?} here")));
            }
            text = text.replace(from, to);
        }
        perform(shell, step, &text).map_err(|fault| block.fault(fault))?;
    }
    Ok(())
}

fn perform(shell: &mut Shell, step: Step, block: &str) -> Result<(), String> {
    let one = |command: &str, shown| vec![Entry { person: "", command: command.to_owned(), shown }];
    let entries = match step {
        Step::Page(_) | Step::Replace(..) => Vec::new(),
        Step::Run(_) | Step::Await(_) | Step::Fails(_) => entries(block),
        Step::OutputOf(_, command) => {
            one(command, block.lines().filter(|line| !line.is_empty()).collect())
        }
        Step::InputOf(_, command) => {
            one(&format!("{{ {command}; }} <<'BLOCK'\n{block}BLOCK\n"), Vec::new())
        }
        Step::Do(command) | Step::Until(command) => one(command, Vec::new()),
    };
    let once = matches!(step, Step::Run(_) | Step::InputOf(..) | Step::Do(_));
    for entry in entries {
        let began = Instant::now();
        while let Err(fault) = attempt(shell, &entry, matches!(step, Step::Fails(_)).into()) {
            if once || began.elapsed() > RETRY_TIMEOUT {
                return Err(fault);
            }
            std::thread::sleep(Duration::from_millis(200));
        }
    }
    Ok(())
}

fn attempt(shell: &mut Shell, entry: &Entry<'_>, expected: u8) -> Result<(), String> {
    let Entry { person, command, shown } = entry;
    let (code, output) = match *person {
        "" => shell.run(command),
        _ => shell.run(&format!("BIPLANE_DIR=~/{person} {command}")),
    };
    if code != expected {
        return Err(format!("`{command}` exits with {code}:\n{output}"));
    }
    missing(shown, &output)
        .map_or(Ok(()), |line| Err(format!("`{command}` does not print {line:?}:\n{output}")))
}

#[test]
#[ignore = "needs namespaces"]
fn tour_fails_on_failed_command_or_wrong_output() {
    in_own_namespaces(|| {
        let mut shell = Shell::start();
        for (page, fault) in [
            ("biplane config check absent.toml\ntrue", "exits with 1"),
            ("biplane config check absent.toml | cat", "exits with 1"),
            ("$ biplane config check \"$TREE/config/client.toml\"\n…: fine", "does not print"),
        ] {
            let tour = [Step::Page("page"), Step::Run("biplane")];
            let found = follow(&mut shell, &Manual::of_block("page", page), &[&tour]).unwrap_err();
            assert!(found.starts_with("page.md:1: ") && found.contains(fault), "{found}");
        }
    });
}
