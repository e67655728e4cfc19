//! Expands one scenario file of the simulator into many runs: `each who leader | follower | third`
//! replaces `$who` with each of the three values in turn.

use super::Scenario;
use super::parse::{ScenarioError, parse};
use crate::rng::{Rng, Stream};

/// Maximum number of runs of one file.
const RUNS: usize = 1_000;
/// Maximum size in bytes of a file, and of its expanded text for one run.
const BYTES: usize = 1 << 20;

/// One `each NAME A | B | C` line.
struct Axis<'a> {
    line: usize,
    name: &'a str,
    words: Vec<&'a str>,
}

pub(super) fn parse_all(text: &str) -> Result<Vec<(String, Scenario)>, Vec<ScenarioError>> {
    if text.len() > BYTES {
        let what = format!("the file has more than {BYTES} bytes: write several files");
        return Err(vec![ScenarioError { line: 1, what }]);
    }
    let axes = axes(text)?;
    let runs = axes.iter().map(|axis| axis.words.len()).try_fold(1_usize, usize::checked_mul);
    let Some(runs) = runs.filter(|runs| *runs <= RUNS) else {
        let what = format!("these make more than {RUNS} runs: write several files");
        let line = axes.last().map_or(1, |axis| axis.line);
        return Err(vec![ScenarioError { line, what }]);
    };
    (0..runs).map(|run| one(text, &axes, run)).collect()
}

/// Returns `at_most` of a file's runs, always the same ones, in their order. They are drawn,
/// because a fixed step could meet only one value of an `each` line.
pub fn sample<Run>(mut runs: Vec<Run>, at_most: usize) -> Vec<Run> {
    let mut rng = Rng::stream(runs.len() as u64, Stream::Samples);
    let (mut wanted, mut left) = (at_most, runs.len());
    runs.retain(|_| {
        let is_kept = rng.place(left) < wanted;
        wanted -= usize::from(is_kept);
        left -= 1;
        is_kept
    });
    runs
}

/// Substitutes and parses the combination numbered `run`. Line numbers are preserved.
fn one(
    text: &str,
    axes: &[Axis<'_>],
    run: usize,
) -> Result<(String, Scenario), Vec<ScenarioError>> {
    let mut text: String = text
        .lines()
        .map(|line| if is_axis(line) { "\n".to_owned() } else { format!("{line}\n") })
        .collect();
    let mut left = run;
    let mut name = Vec::new();
    for axis in axes {
        let words = axis.words[left % axis.words.len()];
        left /= axis.words.len();
        text = text.replace(&format!("${}", axis.name), words);
        if text.len() > BYTES {
            let what =
                format!("with its words the file has more than {BYTES} bytes: write several files");
            return Err(vec![ScenarioError { line: axis.line, what }]);
        }
        name.push(format!("{}: {words}", axis.name));
    }
    Ok((name.join(", "), parse(&text)?))
}

fn is_axis(line: &str) -> bool {
    line.split_whitespace().next() == Some("each")
}

/// Returns whether `name` is used outside comments, in an ordinary line or in an `each` line before
/// line `own`.
fn uses(text: &str, own: usize, name: &str) -> bool {
    let without_comment = |line: &str| line.split('#').next().unwrap_or_default().contains(name);
    let lines = text.lines().enumerate();
    lines.into_iter().any(|(at, line)| without_comment(line) && (!is_axis(line) || at + 1 < own))
}

fn axes(text: &str) -> Result<Vec<Axis<'_>>, Vec<ScenarioError>> {
    let mut axes: Vec<Axis<'_>> = Vec::new();
    let mut errors = Vec::new();
    for (number, line) in text.lines().enumerate().filter(|(_, line)| is_axis(line)) {
        let line_number = number + 1;
        let line = line.split('#').next().unwrap_or_default();
        let rest = line.trim().trim_start_matches("each").trim();
        let (name, words) = rest.split_once(char::is_whitespace).unwrap_or((rest, ""));
        let words: Vec<&str> = words.split('|').map(str::trim).collect();
        let plain = !name.is_empty() && name.chars().all(|c| c.is_ascii_lowercase());
        let known =
            axes.iter().any(|axis| axis.name.starts_with(name) || name.starts_with(axis.name));
        let used = uses(text, line_number, &format!("${name}"));
        let what = if !plain || words.iter().any(|word| word.is_empty()) {
            format!("`{}`: write each NAME A | B | C, the name in small letters", line.trim())
        } else if known {
            format!("`{name}` begins like another name: choose one that does not")
        } else if used {
            axes.push(Axis { line: line_number, name, words });
            continue;
        } else {
            format!("`${name}` stands nowhere")
        };
        errors.push(ScenarioError { line: line_number, what });
    }
    if errors.is_empty() { Ok(axes) } else { Err(errors) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sample_is_repeatable_and_spread_over_the_runs() {
        let runs = Vec::from_iter(0..504);
        let some = sample(runs.clone(), 8);
        assert_eq!(some, sample(runs, 8));
        assert_eq!(some.len(), 8);
        assert!(some[0] < 252 && some[7] >= 252, "{some:?}");
        assert_eq!(sample(vec![1, 2, 3], 8), [1, 2, 3]);
    }

    #[test]
    fn each_combination_becomes_a_labelled_run() {
        let text = "each who leader | third\neach what crash | pause\nat 3s $what $who for 2s\nmust hold a leader\n";
        let all = parse_all(text).expect("four runs");
        let names: Vec<&str> = all.iter().map(|(name, _)| name.as_str()).collect();
        assert_eq!(
            names,
            [
                "who: leader, what: crash",
                "who: third, what: crash",
                "who: leader, what: pause",
                "who: third, what: pause"
            ]
        );
        assert_eq!(all[3].1.text(&[]).lines().nth(1), Some("at 3s pause third for 2s"));
        assert_eq!(parse_all("must hold a leader\n").expect("one run").len(), 1);
    }

    #[test]
    fn matrix_errors_report_their_line() {
        for (text, line, what) in [
            ("\neach who\nat 1s crash $who\n", 2, "write each NAME"),
            ("each who a | | b\nat 1s crash $who\n", 1, "write each NAME"),
            ("each who leader | third\nmust hold a leader\n", 1, "stands nowhere"),
            ("each a x | y\neach ab x\nat 1s $a $ab\n", 2, "begins like another"),
            ("each who leader | nobody\nat 1s crash $who\nmust hold a leader\n", 2, "`nobody`"),
        ] {
            let errors = parse_all(text).expect_err(text);
            assert_eq!((errors[0].line, errors.len()), (line, 1), "{text}: {errors:?}");
            assert!(errors[0].what.contains(what), "{errors:?}");
        }
    }

    #[test]
    fn rejects_file_with_too_many_runs() {
        let words = |count: usize| vec!["leader"; count].join(" | ");
        let file = |count: usize| {
            format!("each who {}\nat 1s crash $who\nmust hold a leader\n", words(count))
        };
        assert_eq!(parse_all(&file(RUNS)).expect("they fit").len(), RUNS);
        let errors = parse_all(&file(RUNS + 1)).expect_err("one too many");
        assert!(errors[0].what.contains("more than 1000 runs"));
    }
}
