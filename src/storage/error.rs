//! Store errors. Their messages tell the operator what to do.

use std::io;
use std::path::{Path, PathBuf};

use biplane_model::MemberId;
use rustix::io::Errno;

/// The reason why a store cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The directory has neither a store nor a birth token, so this disk may not use the
    /// controller's id.
    #[error(
        "{0} holds neither a store nor a birth token, so it has no controller data. Check data_dir in controller.toml first. If the disk was lost, leave this controller stopped, and do not start it from a copy: it must not vote again under its old id. Two of three controllers keep the cluster running; to have three again, run `biplane controller replace`"
    )]
    NoBirth(PathBuf),
    /// The birth token does not list the controllers.
    #[error(
        "the birth token in {0} was not made by `biplane init`: put back the one that init made for this \
         controller, or make a new cluster with `biplane init` in another directory"
    )]
    NoToken(PathBuf),
    /// The controllers in the cluster file differ from the founding controllers.
    #[error(
        "the cluster file names the controllers {file}, but this cluster was created with {born}: a controller with other controllers could elect a second leader. Put the controllers back into the cluster file as they were"
    )]
    OtherMembers {
        /// The ids in the store or its birth token.
        born: String,
        /// The ids in the cluster file.
        file: String,
    },
    /// The join token and the cluster file give this controller different ids.
    #[error(
        "the birth token is for controller {token}, but the cluster file gives this controller id {file}: use the cluster.toml that `biplane controller replace` wrote"
    )]
    OtherJoiner {
        /// The id in the token.
        token: MemberId,
        /// The id in the cluster file.
        file: MemberId,
    },
    /// The file belongs to another cluster or controller.
    #[error(
        "the store belongs to {found}, but this controller is {wanted}: check `data_dir` and `cluster` in controller.toml. After `biplane recover`, `restore` or `controller replace`, a controller needs both the data directory and the cluster.toml that the command wrote"
    )]
    Foreign {
        /// The owner that the file records.
        found: String,
        /// This node.
        wanted: String,
    },
    /// The birth token differs from the one that created this store.
    #[error(
        "{0} holds a store and the birth token of another cluster: `biplane init` ran again over an existing controller. To keep the old store, remove the file birth-token; to start over, create all controllers again in empty directories"
    )]
    OtherBirth(PathBuf),
    /// `biplane recover` has replaced the store's cluster with this generation.
    #[error(
        "the store is sealed: `biplane recover` replaced its cluster by generation {0}. Put the new data directory of this controller in its place"
    )]
    Sealed(u32),
    /// A newer version wrote the store, in this format.
    #[error("the store has format {0}; this version reads up to {max}: start a newer biplane", max = super::limits::FORMAT)]
    Newer(u64),
    /// The store's content is damaged or inconsistent.
    #[error(
        "the store is corrupt: {0}. Leave this controller stopped and keep the file for analysis; the other two continue without it. Do not put an older copy in its place: it lacks this controller's latest votes, so the controller could vote twice. To have three controllers again, run `biplane controller replace`"
    )]
    Corrupt(String),
    /// A standalone observer's incarnation file is damaged.
    #[error(
        "the file `incarnation` in the observer's data directory is damaged: {0}. Take the observer out of the \
         configuration and put it back (`biplane config apply`), remove the file, and start it again"
    )]
    Observer(String),
    /// Another process has locked the store.
    #[error("the store is in use by another process: is this controller running already?")]
    InUse,
    /// The disk is full, or a quota or file size limit was reached.
    #[error(
        "the disk is full: {0}. Please make room: a running controller then exits, so that its supervisor restarts it. Without a supervisor, start the controller again"
    )]
    Full(String),
    /// This user may not use the store or its directory.
    #[error(
        "access is denied: {0}. The data directory and all files in it must belong to the user that runs this process: correct their owner with `chown -R`, and check their mode"
    )]
    Denied(String),
    /// The file system is mounted read-only.
    #[error(
        "the file system is read-only: {0}. Mount it for writing; under systemd, name the data directory in `ReadWritePaths=`. If it was writable before, look for disk errors in the kernel's log"
    )]
    ReadOnly(String),
    /// The data directory is a file, or the store is a directory.
    #[error("{0}. Check `data_dir`: it must name a directory, and the store in it must be a file")]
    WrongPath(String),
    /// The process or the host has run out of memory, open files or locks.
    #[error(
        "the operating system has run out of a resource: {0}. Raise that limit, and start this process again"
    )]
    Exhausted(String),
    /// An I/O operation failed for another reason.
    #[error(
        "reading or writing failed: {0}. Check the disk and the kernel's log, and start the controller again"
    )]
    Failed(String),
    /// Another error, with the path that it concerns.
    #[error("{}: {error}", path.display())]
    At {
        /// The store's file, or an observer's data directory.
        path: PathBuf,
        error: Box<Self>,
    },
}

impl StoreError {
    /// Classifies an I/O error by its cause.
    pub(super) fn of_io(error: &io::Error) -> Self {
        Self::variant_for(error)(error.to_string())
    }

    /// Like `of_io`, and names the path that the error concerns.
    pub(super) fn of_path(path: &Path, error: &io::Error) -> Self {
        Self::variant_for(error)(format!("{}: {error}", path.display()))
    }

    fn variant_for(error: &io::Error) -> fn(String) -> Self {
        use io::ErrorKind as Kind;
        let exhausted = [Errno::MFILE, Errno::NFILE, Errno::NOMEM, Errno::NOLCK];
        match error.kind() {
            Kind::StorageFull | Kind::QuotaExceeded | Kind::FileTooLarge => Self::Full,
            Kind::PermissionDenied => Self::Denied,
            Kind::ReadOnlyFilesystem => Self::ReadOnly,
            Kind::NotADirectory | Kind::IsADirectory => Self::WrongPath,
            _ if Errno::from_io_error(error).is_some_and(|it| exhausted.contains(&it)) => {
                Self::Exhausted
            }
            _ => Self::Failed,
        }
    }

    /// Returns whether the error was caused by lack of disk space.
    pub fn is_full(&self) -> bool {
        match self {
            Self::Full(_) => true,
            Self::At { error, .. } => error.is_full(),
            _ => false,
        }
    }

    /// Adds `path` to the error, unless its message already names that directory.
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
    fn io_error_is_explained_by_its_cause() {
        let causes = [
            (Errno::ACCESS, "chown"),
            (Errno::PERM, "chown"),
            (Errno::ROFS, "is read-only"),
            (Errno::NOSPC, "the disk is full"),
            (Errno::DQUOT, "the disk is full"),
            (Errno::NOTDIR, "`data_dir`"),
            (Errno::MFILE, "Raise that limit"),
            (Errno::IO, "Check the disk"),
        ];
        for (errno, words) in causes {
            let output = StoreError::of_io(&errno.into()).to_string();
            assert!(output.contains(words), "{output}");
            assert_eq!(output.contains("Check the disk"), errno == Errno::IO, "{output}");
        }
    }

    #[test]
    fn error_message_names_path_exactly_once() {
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
