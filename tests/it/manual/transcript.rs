//! Splits a code block into commands and their expected output, and compares that with the real
//! output.

use std::net::IpAddr;

/// A command in a block, with its expected output.
#[derive(Debug)]
pub(super) struct Entry<'a> {
    /// The name in a prompt such as `ann$`, or empty.
    pub(super) person: &'a str,
    pub(super) command: String,
    /// The output that the page shows.
    pub(super) shown: Vec<&'a str>,
}

/// Returns the commands of a block. In a block without prompts, every line is a command.
pub(super) fn entries(block: &str) -> Vec<Entry<'_>> {
    let has_prompts = block.lines().any(|line| prompt(line).is_some());
    let mut entries: Vec<Entry<'_>> = Vec::new();
    for line in block.lines().filter(|line| !line.is_empty()) {
        match (entries.last_mut(), prompt(line)) {
            (Some(last), _) if last.command.ends_with('\\') => {
                last.command.pop();
                last.command.push_str(line);
            }
            (Some(last), None) if has_prompts => last.shown.push(line),
            (_, prompt) => {
                let (person, command) = prompt.unwrap_or(("", line));
                entries.push(Entry { person, command: command.to_owned(), shown: Vec::new() });
            }
        }
    }
    entries
}

fn prompt(line: &str) -> Option<(&str, &str)> {
    line.split_once("$ ").filter(|(person, _)| person.chars().all(|c| c.is_ascii_lowercase()))
}

/// Returns the first line of `shown` that `output` lacks. Order matters, the output may have extra
/// lines, and `…` matches any text.
pub(super) fn missing<'a>(shown: &[&'a str], output: &str) -> Option<&'a str> {
    let mut output = output.lines().map(masked);
    shown.iter().copied().filter(|line| line.trim() != "…").find(|line| {
        let pattern = masked(line);
        !output.any(|line| fits(&pattern, &line))
    })
}

fn fits(pattern: &str, line: &str) -> bool {
    let Some((start, pattern)) = pattern.split_once('…') else { return pattern == line };
    let Some(rest) = line.strip_prefix(start) else { return false };
    (0..=rest.len()).filter_map(|at| rest.get(at..)).any(|rest| fits(pattern, rest))
}

/// Masks the parts that differ between runs: the leader's name, and words with digits (times, IDs,
/// counts). IP addresses are not masked.
fn masked(line: &str) -> String {
    let spaced = line.replace(['"', ',', ';'], " ");
    let mut words = Vec::new();
    for word in spaced.split_whitespace() {
        let last = words.last().copied();
        let number = word.contains(|c: char| c.is_ascii_digit()) && word.parse::<IpAddr>().is_err();
        if last == Some("#") && (number || ["ms", "s", "min", "h"].contains(&word)) {
            continue;
        }
        words.push(if number || last == Some("leader") { "#" } else { word });
    }
    words.join(" ")
}

#[test]
fn comparison_ignores_times_and_ids_but_not_words_or_order() {
    let output = "leader a\ns7-0 is on west after 900 ms\nmore\n127.0.0.12";
    assert_eq!(missing(&["leader b", "…", "s21-0 is … after 1.1 s", "127.0.0.12"], output), None);
    for wrong in ["s7-0 is on east …", "s7-0 is on west", "127.0.0.11", "leader a"] {
        assert_eq!(missing(&["leader a", wrong], output), Some(wrong));
    }
}
