//! The mounts of this host, as Linux lists them.

use std::ffi::OsString;
use std::io;
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};

use rustix::fs::{AtFlags, CWD, StatxFlags, statx};

use super::tree::About as _;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Mount {
    id: u64,
    parent: u64,
    /// The same for all mounts of one file system.
    pub(super) device: String,
    /// The directory of the file system that is mounted.
    pub(super) root: PathBuf,
    pub(super) point: PathBuf,
    pub(super) is_read_only: bool,
    pub(super) kind: String,
    pub(super) source: PathBuf,
    /// The options of the file system.
    pub(super) options: String,
}

#[derive(Clone, Debug)]
pub(super) struct Mounts(pub(super) Vec<Mount>);

/// Undoes the escapes `\ooo`.
fn path(mut field: &[u8]) -> PathBuf {
    let mut bytes = Vec::new();
    while let Some((first, rest)) = field.split_first() {
        let digits = rest.get(..3).filter(|_| *first == b'\\').map(String::from_utf8_lossy);
        let escaped = digits.and_then(|it| u8::from_str_radix(&it, 8).ok());
        bytes.push(escaped.unwrap_or(*first));
        field = if escaped.is_some() { &rest[3..] } else { rest };
    }
    OsString::from_vec(bytes).into()
}

fn parse(line: &[u8]) -> Option<Mount> {
    let fields = Vec::from_iter(line.split(|it| *it == b' '));
    let [id, parent, device, root, point, own_options, .., kind, source, options] = fields[..]
    else {
        return None;
    };
    let text = |field| String::from_utf8_lossy(field).into_owned();
    Some(Mount {
        id: text(id).parse().ok()?,
        parent: text(parent).parse().ok()?,
        device: text(device),
        root: path(root),
        point: path(point),
        is_read_only: own_options.starts_with(b"ro"),
        kind: text(kind),
        source: path(source),
        options: text(options),
    })
}

fn mount_id(path: &Path) -> io::Result<u64> {
    Ok(statx(CWD, path, AtFlags::empty(), StatxFlags::MNT_ID).about(path)?.stx_mnt_id)
}

impl Mounts {
    pub(super) fn read() -> io::Result<Self> {
        Self::seen_by(Path::new("/proc/thread-self"))
    }

    /// Reads the mounts of a process, which is given by its directory in `/proc`.
    pub(super) fn seen_by(process: &Path) -> io::Result<Self> {
        let list = std::fs::read(process.join("mountinfo"))?;
        Ok(Self(list.split(|it| *it == b'\n').filter_map(parse).collect()))
    }

    /// Returns the mount that `path` lies in.
    pub(super) fn of(&self, path: &Path) -> Option<&Mount> {
        let id = mount_id(path).ok()?;
        self.0.iter().find(|it| it.id == id)
    }

    /// Returns the mount that is visible at exactly this path.
    pub(super) fn at(&self, point: &Path) -> Option<&Mount> {
        self.of(point).filter(|it| it.point == point)
    }

    /// Returns the outermost mounts that are visible below a directory.
    pub(super) fn below<'a>(&'a self, directory: &'a Path) -> impl Iterator<Item = &'a Mount> {
        let id = mount_id(directory).ok();
        let is_below = move |it: &&Mount| it.point.starts_with(directory) && it.point != directory;
        self.0.iter().filter(move |it| Some(it.parent) == id).filter(is_below)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn mount_point_may_have_spaces_and_any_number_of_tags() {
        let line = br"73 52 0:44 /live /srv/my\040app ro,noatime shared:1 master:2 - btrfs /dev/loop0 rw,flushoncommit";
        let mount = parse(line).unwrap();
        assert_eq!((mount.point, mount.source), ("/srv/my app".into(), "/dev/loop0".into()));
        assert!(mount.is_read_only && mount.kind == "btrfs");
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn no_field_panics_or_grows(field in r"[\\0-9a é]{0,12}") {
            prop_assert!(path(field.as_bytes()).as_os_str().len() <= field.len());
        }
    }
}
