//! The two names of a controller's file. The systemd units of 0.4.0 name `node.toml`, and clusters
//! of 0.2.0 have only that file.

use std::path::{Path, PathBuf};

pub(crate) const NAME: &str = "controller.toml";
const OLD_NAME: &str = "node.toml";

/// Returns `file`, or the file beside it with the other name if only that one exists.
pub(crate) fn find(file: &Path) -> PathBuf {
    let other = under_other_name(file).filter(|other| !file.exists() && other.exists());
    other.unwrap_or_else(|| file.to_owned())
}

/// Returns the file that the systemd unit reads.
pub(crate) fn installed() -> PathBuf {
    find(&Path::new("/etc/biplane").join(NAME))
}

/// Returns a warning if the file with the other name differs from `text`, because a user may have
/// edited the one that is not read.
pub(crate) fn differing_copy(file: &Path, text: &str) -> Option<String> {
    let other = under_other_name(file)?;
    (biplane_config::read_text(&other).ok()? != text).then(|| {
        format!(
            "{} differs from {}, and a controller reads only one of them: keep the right one, and remove the other",
            other.display(),
            file.display()
        )
    })
}

fn under_other_name(file: &Path) -> Option<PathBuf> {
    match file.file_name()?.to_str()? {
        NAME => Some(file.with_file_name(OLD_NAME)),
        OLD_NAME => Some(file.with_file_name(NAME)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn either_name_finds_the_only_file_and_a_differing_copy_is_reported() {
        for names in [[NAME, OLD_NAME], [OLD_NAME, NAME]] {
            let dir = tempfile::tempdir().unwrap();
            let [named, other] = names.map(|name| dir.path().join(name));
            assert_eq!(find(&named), named);
            fs::write(&other, "one").unwrap();
            assert_eq!(find(&named), other);
            fs::write(&named, "two").unwrap();
            assert_eq!(find(&named), named);
            assert!(differing_copy(&named, "two").is_some());
        }
    }

    #[test]
    fn link_under_the_old_name_is_no_differing_copy() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join(NAME);
        fs::write(&file, "one").unwrap();
        std::os::unix::fs::symlink(NAME, dir.path().join(OLD_NAME)).unwrap();
        fs::write(dir.path().join(OLD_NAME), "two").unwrap();
        assert_eq!(fs::read_to_string(&file).unwrap(), "two");
        assert_eq!(differing_copy(&file, "two"), None);
    }
}
