//! A client's directory remembers the newest generation that a command has met. Later commands then ignore controllers from before
//! that restore, even if no other one answers.

use std::fs;
use std::path::{Path, PathBuf};

use biplane_edge::api::client::NewestLog;
use biplane_edge::identity::{Fingerprint, Trust};
use biplane_kernel::domain::Epoch;

/// Holds a generation and an authority of its cluster. It exists only after a restore.
const FILE: &str = "generation";

/// Writes the file when it is dropped, if the directory is writable.
#[derive(Debug)]
pub(super) struct KnownGeneration {
    file: PathBuf,
    authorities: Vec<Fingerprint>,
    pub(super) newest: NewestLog,
}

impl KnownGeneration {
    /// Reads the file in `dir`. One of another cluster, or a damaged one, counts for nothing.
    pub(super) fn read(dir: &Path, trust: &Trust) -> Self {
        let (file, authorities) = (dir.join(FILE), trust.fingerprints());
        let known = Self { file, authorities, newest: NewestLog::default() };
        known.newest.remember(known.stored().map(|generation| Epoch { generation, counter: 0 }));
        known
    }

    fn stored(&self) -> Option<u32> {
        generation_in(&super::reach::read(&self.file).ok()?, &self.authorities)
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
            // Without the file, the next command still compares the controllers that answer.
            let _ = fs::write(&self.file, format!("{generation} {authority}\n"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_line_about_this_cluster_counts() {
        let ours = [Fingerprint::try_from("a".repeat(16)).unwrap()];
        assert_eq!(generation_in("3 aaaaaaaaaaaaaaaa\r\n", &ours), Some(3));
        for other in ["3 bbbbbbbbbbbbbbbb\n", "3 aaaa", "x aaaaaaaaaaaaaaaa", "3", ""] {
            assert_eq!(generation_in(other, &ours), None, "{other}");
        }
    }
}
