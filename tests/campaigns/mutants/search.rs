//! Gives the search by feedback a fixed processor time for each planted fault, or for several at once.

use biplane_model::mutants::{Mutant, plant, plant_together, uproot};
use biplane_sim::explore::{Finding, Search};
use biplane_sim::scenario::Scenario;

use crate::processor_seconds;

fn print_heading() {
    println!("{:<7} {:<7} {:>8} {:>8}   ORACLE", "MUTANT", "KILLED", "BRANCHES", "SECONDS");
}

fn print_row(mutant: Mutant, finding: Option<&Finding>, branches: u64, seconds: u64) {
    let (name, killed) = (format!("M{}", mutant as u8), finding.map_or("NO", |_| "yes"));
    let why = finding.map(|Finding { violation, .. }| {
        format!("{}: {}", violation.oracle, violation.what.lines().next().unwrap_or_default())
    });
    println!("{name:<7} {killed:<7} {branches:>8} {seconds:>8}   {}", why.unwrap_or_default());
}

/// Searches for one fault after the other. Returns whether all were found.
pub(crate) fn each(mutants: &[Mutant], seconds: u64, seed: u64) -> bool {
    print_heading();
    let mut found = 0;
    for mutant in mutants {
        let (mut search, began) = (Search::new(seed), processor_seconds());
        let finding = first_finding(&mut search, *mutant, began + seconds);
        found += usize::from(finding.is_some());
        print_row(*mutant, finding.as_ref(), search.branches(), processor_seconds() - began);
    }
    println!("\n{found} of {} within {seconds} s each", mutants.len());
    found == mutants.len()
}

/// Searches with all faults planted, so that rare ones share the time. Returns whether all were found.
pub(crate) fn together(mutants: &[Mutant], seconds: u64, mut seed: u64) -> bool {
    print_heading();
    let (mut left, mut search, mut branches) = (mutants.to_vec(), Search::new(seed), 0);
    while !left.is_empty() && processor_seconds() < seconds {
        plant_together(&left);
        branches += 1;
        let Some(finding) = search.next_branch() else { continue };
        let Some(mutant) = cause_of(&finding.scenario, &left) else { continue };
        print_row(mutant, Some(&finding), branches, processor_seconds());
        left.retain(|it| *it != mutant);
        // The kept moments were reached with this fault, so they might not replay without it.
        seed += 1;
        search = Search::new(seed);
    }
    left.iter().for_each(|mutant| print_row(*mutant, None, branches, seconds));
    println!("\n{} of {} within {seconds} s", mutants.len() - left.len(), mutants.len());
    left.is_empty()
}

/// Returns a fault that makes the scenario fail by itself, if the correct code passes it.
fn cause_of(scenario: &Scenario, mut suspects: &[Mutant]) -> Option<Mutant> {
    let fails_with = |mutants: &[Mutant]| {
        plant_together(mutants);
        !scenario.run(false).passed()
    };
    if fails_with(&[]) {
        return None;
    }
    while suspects.len() > 1 {
        let (first, second) = suspects.split_at(suspects.len() / 2);
        suspects = if fails_with(first) { first } else { second };
    }
    fails_with(suspects).then(|| suspects[0])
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
