//! Checks `docs/development/guarantees.md`: each guarantee must name its proofs, and each proof
//! must exist.
//!
//! Proofs are written in backticks: `test NAME`, `scenario NAME` (a file in `simulations/`),
//! `oracle NAME` (a file in `src/sim/oracle/`), or `run COMMAND` (a script in the repository).

/// The kinds of proof that are files, each with its directory and extension.
const FILES: &[(&str, &str, &str)] =
    &[("scenario", "simulations/", ".txt"), ("oracle", "src/sim/oracle/", ".rs"), ("run", "", "")];

/// The number of guarantees, which are numbered from P1.
const GUARANTEES: usize = 10;

/// The header row of each table of proofs.
const HEAD: &str = "| what is shown | by |";

/// Returns an error for each guarantee that is missing or has no proof, each row without a proof,
/// and each proof that does not exist.
pub(crate) fn faults(text: &str, tests: &[String], exists: impl Fn(&str) -> bool) -> Vec<String> {
    let mut faults = Vec::new();
    for number in 1..=GUARANTEES {
        let section = text.split("\n## ").find(|part| part.starts_with(&format!("P{number} ")));
        match section.map(|section| rows(section).count()) {
            None => faults.push(format!("P{number} has no section")),
            Some(0) => faults.push(format!("P{number} is shown by nothing")),
            Some(_) => {}
        }
    }
    for row in rows(text) {
        if proofs(row).next().is_none() {
            faults.push(format!("a row names no proof: {row}"));
        }
    }
    for (kind, name) in proofs(text) {
        let found = match FILES.iter().find(|(known, ..)| *known == kind) {
            Some((_, dir, ending)) => {
                let name = name.split_whitespace().next().unwrap_or_default();
                exists(&format!("{dir}{name}{ending}"))
            }
            None => tests.iter().any(|test| test == name),
        };
        if !found {
            faults.push(format!("there is no {kind} `{name}`"));
        }
    }
    faults
}

/// Returns the rows of all tables that start with [`HEAD`].
fn rows(text: &str) -> impl Iterator<Item = &str> {
    text.split(HEAD)
        .skip(1)
        .flat_map(|table| table.lines().skip(2).take_while(|line| line.starts_with('|')))
}

/// Returns the kind and name of every proof in a text.
fn proofs(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.split('`').skip(1).step_by(2).filter_map(|quoted| {
        let (kind, name) = quoted.split_once(' ')?;
        let known = kind == "test" || FILES.iter().any(|(known, ..)| *known == kind);
        known.then_some((kind, name))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn faults_of(row: &str) -> Vec<String> {
        let section = |number| format!("\n## P{number} x\n\n{HEAD}\n|---|---|\n{row}\n\n");
        let text: String = (1..=GUARANTEES).map(section).collect();
        let exists = |path: &str| path == "simulations/plane-dies.txt" || path == "tests/run";
        let mut faults = faults(&text, &["a_is_b".to_owned()], exists);
        faults.dedup();
        faults
    }

    #[test]
    fn proofs_that_exist_are_accepted() {
        for by in ["`test a_is_b`", "`scenario plane-dies`", "`run tests/run --all`"] {
            assert_eq!(faults_of(&format!("| so it is | {by} |")), Vec::<String>::new());
        }
    }

    #[test]
    fn unknown_proofs_and_rows_without_proof_are_detected() {
        for by in ["`test gone`", "`scenario gone`", "`oracle p1`", "surely", "`not a proof`"] {
            assert_eq!(faults_of(&format!("| so it is | {by} |")).len(), 1, "{by}");
        }
    }

    #[test]
    fn guarantee_without_section_or_row_is_detected() {
        assert_eq!(faults_of("").len(), GUARANTEES);
        assert!(faults("", &[], |_| true).contains(&"P10 has no section".to_owned()));
    }
}
