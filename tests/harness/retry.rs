//! Repeats a step that a busy machine can spoil. `tests/run` lists every repetition.

use std::fmt::Display;

/// The most attempts at one step.
const ATTEMPTS: usize = 3;
/// The start of a line by which `tests/run` recognises a repetition.
const MARK: &str = "RETRY: ";

/// Returns the first success of `step`. Panics if all attempts fail.
#[track_caller]
pub fn retried<T, E: Display>(what: &str, mut step: impl FnMut() -> Result<T, E>) -> T {
    for attempt in 1..ATTEMPTS {
        match step() {
            Ok(done) => return done,
            Err(why) => report(what, attempt, why),
        }
    }
    step().unwrap_or_else(|why| panic!("{what} failed {ATTEMPTS} times: {why}"))
}

/// Prints the repetitions that a test in another process has reported.
pub fn pass_on_reports(output: &str) {
    for (_, report) in output.lines().filter_map(|line| line.split_once(MARK)) {
        println!("{MARK}{report}");
    }
}

fn report(what: &str, attempt: usize, why: impl Display) {
    let why = why.to_string().replace('\n', " ");
    println!("{MARK}{what}: attempt {attempt} failed: {why}");
}
