//! Plants a fault in the kernel, to see whether a test finds it. Release builds lack this module.

use biplane_model::mutants::{self, Mutant};

use crate::eprint_line;
use crate::exit::Failure;

/// Names the fault to plant. Unlike an option, it reaches every process that a campaign starts.
const VARIABLE: &str = "BIPLANE_MUTANT";
/// If set, every reason is shown in other words.
const REWORD: &str = "BIPLANE_REWORD";

pub(crate) fn plant(name: &str) -> Result<(), Failure> {
    let mutant = Mutant::named(name).ok_or_else(|| {
        let known = Mutant::ALL.map(|mutant| format!("M{}", mutant as u8)).join(", ");
        Failure::usage(format!("`{name}` is not a mutant"), format!("one of {known}"))
    })?;
    mutants::plant(mutant);
    Ok(())
}

pub(crate) fn plant_from_environment() -> Result<(), Failure> {
    if std::env::var_os(REWORD).is_some_and(|value| !value.is_empty()) {
        mutants::reword();
    }
    let Some(name) = std::env::var(VARIABLE).ok().filter(|name| !name.is_empty()) else {
        return Ok(());
    };
    plant(&name)?;
    eprint_line(&format!(
        "warning: this process has the planted fault {name}, because {VARIABLE} is set"
    ));
    Ok(())
}
