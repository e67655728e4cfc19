//! Gives the search by feedback a fixed processor time for each planted fault.

use biplane_model::mutants::{Mutant, plant, uproot};
use biplane_sim::explore::{Finding, Search};

use crate::processor_seconds;

/// Prints a row for each fault. Returns whether all were found.
pub(crate) fn run(mutants: &[Mutant], seconds: u64, seed: u64) -> bool {
    println!("{:<7} {:<7} {:>8} {:>8}   ORACLE", "MUTANT", "KILLED", "BRANCHES", "SECONDS");
    let mut found = 0;
    for mutant in mutants {
        let (mut search, began) = (Search::new(seed), processor_seconds());
        let finding = first_finding(&mut search, *mutant, began + seconds);
        let (name, spent) = (format!("M{}", *mutant as u8), processor_seconds() - began);
        found += usize::from(finding.is_some());
        let (killed, why) =
            finding.map_or(("NO", String::new()), |Finding { violation, .. }| {
                (
                    "yes",
                    format!(
                        "{}: {}",
                        violation.oracle,
                        violation.what.lines().next().unwrap_or_default()
                    ),
                )
            });
        println!("{name:<7} {killed:<7} {:>8} {spent:>8}   {why}", search.branches());
    }
    println!("\n{found} of {} within {seconds} s each", mutants.len());
    found == mutants.len()
}

/// A finding counts only if its scenario passes without the fault.
fn first_finding(search: &mut Search, mutant: Mutant, until: u64) -> Option<Finding> {
    while processor_seconds() < until {
        plant(mutant);
        let finding = search.next_branch();
        uproot();
        if let Some(finding) = finding.filter(|it| it.scenario.run(false).passed()) {
            return Some(finding);
        }
    }
    None
}
