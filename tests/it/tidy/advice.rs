//! Parses the commands that `status`, the console and the pages advise, with the real command line.

use biplane_cli::command_line;

use super::{assert_no_faults, root, rust_files};

/// Returns a valid value for a placeholder of a format string.
fn value_of(placeholder: &str, command: &str) -> &'static str {
    match placeholder {
        "{switchover}" => "s1-0",
        "{id}" if command.contains("approve") || command.contains("deny") => "p1-0",
        "{alarm}" | "{}" => "a1-0",
        _ => "east",
    }
}

/// Returns each string that is a command, and each command that a string quotes.
fn commands(source: &str) -> Vec<&str> {
    let code = source.split("#[cfg(test)]").next().unwrap_or_default();
    let quoted = |quote| {
        let starts =
            code.match_indices("biplane ").filter(move |(at, _)| code[..*at].ends_with(quote));
        starts.filter_map(move |(at, _)| code[at..].split(quote).next())
    };
    quoted('`').chain(quoted('"')).collect()
}

#[test]
fn every_advised_command_is_complete_and_has_no_placeholder_for_the_operator() {
    let (mut faults, mut parsed) = (Vec::new(), 0);
    for file in rust_files("src/api/summary").iter().filter(|it| !it.ends_with("tests.rs")) {
        for command in commands(&std::fs::read_to_string(root().join(file)).unwrap()) {
            let words = command
                .split(' ')
                .map(|it| if it.starts_with('{') { value_of(it, command) } else { it });
            parsed += 1;
            if let Err(error) = command_line().try_get_matches_from(words) {
                faults.push(format!("{}: `{command}`: {}", file.display(), error.kind()));
            } else if command.contains(char::is_uppercase) {
                faults.push(format!("{}: `{command}` has a placeholder", file.display()));
            }
        }
    }
    assert!(parsed > 20, "the advice was not found");
    assert_no_faults(faults);
}
