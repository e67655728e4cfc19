//! What can be wrong with a store, and what to do about it.

use std::path::{Path, PathBuf};

use biplane_kernel::domain::MemberId;

/// Why a store cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// Neither a store nor a birth token: this disk has no right to the member's id.
    #[error(
        "{0} holds neither a store nor a birth token, so it has no controller data. Check data_dir in node.toml first. If the disk was lost, leave this controller stopped, and do not start it from a copy: it must not vote again under its old id. Two of three controllers keep the cluster running; to have three again, run `biplane member replace`"
    )]
    NoBirth(PathBuf),
    /// A birth token that does not say who the members are.
    #[error(
        "the birth token in {0} was not made by `biplane init`: put back the one that init made for this \
         member, or make a new cluster with `biplane init` in another directory"
    )]
    NoToken(PathBuf),
    /// The cluster file names other members than this member's cluster was made of.
    #[error(
        "the cluster file names the members {file}, but this cluster was created with {born}: a node with other members could elect a second leader. Put the members back into the cluster file as they were"
    )]
    OtherMembers {
        /// The ids that the store, or its birth token, holds.
        born: String,
        /// Those of the cluster file.
        file: String,
    },
    /// The birth token of a new member, and a cluster file that gives its name another id.
    #[error(
        "the birth token is for member {token}, but the cluster file gives this controller id {file}: use the cluster.toml that `biplane member replace` wrote"
    )]
    OtherJoiner {
        /// The id in the token.
        token: MemberId,
        /// That in the cluster file.
        file: MemberId,
    },
    /// The file belongs to another cluster or member.
    #[error(
        "the store belongs to {found}, but this node is {wanted}: check `data_dir` and `cluster` in node.toml. After `biplane recover`, `restore` or `member replace`, a controller needs both the data directory and the cluster.toml that the command wrote"
    )]
    Foreign {
        /// Whose it is.
        found: String,
        /// Who this is.
        wanted: String,
    },
    /// A birth token that is not the one this store was born of.
    #[error(
        "{0} holds a store and the birth token of another cluster: `biplane init` ran again over an existing member. To keep the old store, remove the file birth-token; to start over, create all members again in empty directories"
    )]
    OtherBirth(PathBuf),
    /// A recovery has replaced its cluster by this generation.
    #[error(
        "the store is sealed: `biplane recover` replaced its cluster by generation {0}. Put the new data directory of this controller in its place"
    )]
    Sealed(u32),
    /// Written by a newer version.
    #[error("the store has format {0}; this version reads up to {max}: start a newer biplane", max = super::limits::FORMAT)]
    Newer(u64),
    /// What is written contradicts itself.
    #[error(
        "the store is corrupt: {0}. Leave this member stopped and keep the file for analysis; the other two continue without it. Do not put an older copy in its place: it lacks this member's latest votes, so the member could vote twice. To have three members again, run `biplane member replace`"
    )]
    Corrupt(String),
    /// An observer's number cannot be read.
    #[error(
        "the file `incarnation` in the observer's data directory is damaged: {0}. Take the observer out of the \
         configuration and put it back (`biplane config apply`), remove the file, and start it again"
    )]
    Observer(String),
    /// Another process holds it.
    #[error("the store is in use by another process: is this node running already?")]
    InUse,
    /// The disk is full, or the file or its owner may take no more of it.
    #[error(
        "the disk is full: {0}. Please make room: a running node then exits, so that its supervisor restarts it. Without a supervisor, start the node again"
    )]
    Full(String),
    /// The disk failed.
    #[error("the disk failed: {0}. Repair it (or make room) and start the node again")]
    Failed(String),
    /// One of the others, with the path that it is about.
    #[error("{}: {error}", path.display())]
    At {
        /// The store's file, or an observer's data directory.
        path: PathBuf,
        /// What is wrong with it.
        error: Box<Self>,
    },
}

impl StoreError {
    /// Whether there was no room.
    pub fn is_full(&self) -> bool {
        match self {
            Self::Full(_) => true,
            Self::At { error, .. } => error.is_full(),
            _ => false,
        }
    }

    /// The same with this path, if its words do not name one in this directory already.
    pub fn at(self, path: &Path) -> Self {
        let dir = path.parent().unwrap_or(path).display().to_string();
        if self.to_string().contains(&dir) {
            return self;
        }
        Self::At { path: path.to_owned(), error: Box::new(self) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whatever_is_wrong_its_path_is_named_once() {
        let path = Path::new("/srv/a/data/biplane.redb");
        let words = |error: StoreError| error.at(path).to_string();
        let corrupt = words(StoreError::Corrupt("no head".to_owned()));
        assert!(
            corrupt.starts_with("/srv/a/data/biplane.redb: the store is corrupt: no head"),
            "{corrupt}"
        );
        let in_use = words(StoreError::InUse);
        assert!(in_use.starts_with("/srv/a/data/biplane.redb: the store is in use"), "{in_use}");
        let lost = words(StoreError::NoBirth("/srv/a/data".into()));
        assert!(lost.starts_with("/srv/a/data holds neither"), "{lost}");
    }
}
