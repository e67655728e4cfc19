//! Spare files, with which small files can be replaced on a full disk.
//!
//! A spare is overwritten and renamed. Deleting it would hand its room to whatever fills the disk.

use std::fs::{self, OpenOptions};
use std::io;
use std::path::Path;

use crate::{Draft, PRIVATE};

const RESERVE: &str = "reserve";
/// Number of spare files of an agent. A failover uses about six.
const SPARES: usize = 24;
/// Size of a spare file, in bytes.
const SPARE_BYTES: usize = 8 << 10;
/// Number of directories above a file in which its reserve may be.
const DEPTH: usize = 4;

/// Creates the missing spares for the files in and below `dir`, and tests that one more file fits.
///
/// # Errors
/// Fails if the disk is full or not writable.
pub fn refill_reserve(dir: &Path) -> io::Result<()> {
    let reserve = dir.join(RESERVE);
    fs::create_dir_all(&reserve)?;
    let filled = || {
        let draft = Draft::create(&reserve.join("new"), PRIVATE)?;
        io::Write::write_all(&mut draft.file(), &[b' '; SPARE_BYTES]).map(|()| draft)
    };
    for spare in (0..SPARES).map(|number| reserve.join(number.to_string())) {
        if !spare.exists() {
            filled()?.rename_to(&spare)?;
        }
    }
    filled().map(drop)
}

/// Turns a spare into the draft `next`. The rename keeps two processes from taking the same one.
pub(crate) fn take(next: &Path) -> Option<Draft> {
    let mut places = next.ancestors().skip(1).take(DEPTH).map(|dir| dir.join(RESERVE));
    let reserve = places.find(|it| it.is_dir())?;
    (0..SPARES).find(|number| fs::rename(reserve.join(number.to_string()), next).is_ok())?;
    let file = OpenOptions::new().write(true).open(next).ok()?;
    Some(Draft { file, path: next.to_owned(), is_renamed: false })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spare_becomes_the_file_and_is_refilled() {
        let dir = tempfile::tempdir().unwrap();
        let below = dir.path().join("databases/shop/engine");
        fs::create_dir_all(&below).unwrap();
        let [file, next] = ["file", "next"].map(|name| below.join(name));
        assert!(take(&next).is_none());
        refill_reserve(dir.path()).unwrap();
        for _ in 0..SPARES {
            take(&next).unwrap().replace_in_place(&file, b"new").unwrap();
        }
        assert_eq!(fs::read(&file).unwrap(), b"new");
        assert!(take(&next).is_none());
        refill_reserve(dir.path()).unwrap();
        assert!(take(&next).is_some());
    }
}
