//! Stores the last generation that a restore has used, in a file beside `ca.key`. Without it, two
//! restores of one backup would issue the same epochs.

use std::fs::File;
use std::path::Path;

use biplane_storage::write_whole;

use crate::client::reach;
use crate::exit::Failure;

/// The name of the file.
const FILE: &str = "restores";

/// Returns the last generation used, or 0 if the file does not exist.
pub(super) fn last(authority: &Path) -> Result<u32, Failure> {
    let file = authority.join(FILE);
    if file.try_exists().is_ok_and(|exists| !exists) {
        return Ok(0);
    }
    reach::read(&file)?.trim().parse().map_err(|_| {
        Failure::failed(
            format!("{} does not hold a number", file.display()),
            "write the highest generation that this cluster ever had into it: the first part of an epoch",
        )
    })
}

/// Durably records `generation` as used. Fails if another restore has claimed it in the meantime.
pub(super) fn claim(authority: &Path, generation: u32) -> Result<(), Failure> {
    let file = authority.join(FILE);
    let failed = |error: std::io::Error| {
        let next = "a restore counts there: make the directory writable";
        Failure::failed(format!("cannot write {}: {error}", file.display()), next)
    };
    let lock = File::open(authority).map_err(failed)?;
    lock.lock().map_err(failed)?;
    if last(authority)? >= generation {
        let what = format!("another restore has just taken generation {generation}");
        return Err(Failure::failed(what, "use the files of that one, or run the command again"));
    }
    write_whole(&file, format!("{generation}\n").as_bytes()).map_err(failed)
}
