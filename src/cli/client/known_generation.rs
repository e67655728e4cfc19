//! Keeps a file in the client directory (the one with `client.toml`) with the newest generation
//! that any command has seen. Later commands then ignore controllers of an older generation, even
//! if no other controller responds.

use std::fs;
use std::path::{Path, PathBuf};

use biplane_api::client::NewestLog;
use biplane_model::{Epoch, Fingerprint};
use biplane_net::identity::Trust;

/// The file that holds the generation and the fingerprint of a CA of its cluster. It exists only
/// after a restore.
const FILE: &str = "generation";

/// The newest generation seen. It is saved on drop, if the directory is writable.
#[derive(Debug)]
pub(crate) struct KnownGeneration {
    file: PathBuf,
    authorities: Vec<Fingerprint>,
    pub(crate) newest: NewestLog,
}

impl KnownGeneration {
    /// Reads the file in `dir`. A damaged file, or one from another cluster, is ignored.
    pub(crate) fn read(dir: &Path, trust: &Trust) -> Self {
        let file = dir.join(FILE);
        let authorities = trust.fingerprints();
        let known = Self { file, authorities, newest: NewestLog::default() };
        known.newest.remember(known.stored().map(|generation| Epoch { generation, counter: 0 }));
        known
    }

    fn stored(&self) -> Option<u32> {
        generation_in(&crate::client::reach::read(&self.file).ok()?, &self.authorities)
    }
}

fn generation_in(text: &str, authorities: &[Fingerprint]) -> Option<u32> {
    let (generation, authority) = text.trim().split_once(' ')?;
    let is_ours = authorities.iter().any(|ours| ours.to_string() == authority);
    generation.parse().ok().filter(|_| is_ours)
}

impl Drop for KnownGeneration {
    fn drop(&mut self) {
        let generation = self.newest.generation();
        if generation > 1
            && self.stored() < Some(generation)
            && let Some(authority) = self.authorities.last()
        {
            // Best effort: without the file, the next command still compares the controllers that
            // respond.
            let _ = fs::write(&self.file, format!("{generation} {authority}\n"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damaged_or_foreign_generation_file_is_ignored() {
        let ours = [Fingerprint::try_from("a".repeat(16)).unwrap()];
        assert_eq!(generation_in("3 aaaaaaaaaaaaaaaa\r\n", &ours), Some(3));
        for other in ["3 bbbbbbbbbbbbbbbb\n", "3 aaaa", "x aaaaaaaaaaaaaaaa", "3", ""] {
            assert_eq!(generation_in(other, &ours), None, "{other}");
        }
    }
}
