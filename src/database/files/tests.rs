//! The copies within one host. `tests/campaign files` tests the engine between two.

use std::fs::{self, File};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::Path;

use globset::GlobSet;

use super::mirror::{Mirror, add};
use super::{FilesSettings, deep, tree};

fn trees() -> (tempfile::TempDir, tempfile::TempDir) {
    (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap())
}

fn write(root: &Path, name: &str, text: &str) {
    fs::create_dir_all(root.join(name).parent().unwrap()).unwrap();
    fs::write(root.join(name), text).unwrap();
}

#[test]
#[ignore = "needs root"]
fn last_pass_finds_what_keeps_its_size_and_time() {
    let (from, to) = trees();
    let (from, to, none) = (from.path(), to.path(), GlobSet::empty());
    for (name, text) in
        [("song", "old"), ("a/file", "a"), ("b/file", "b"), ("one", "1"), ("gone/x", "")]
    {
        write(from, name, text);
    }
    fs::hard_link(from.join("one"), from.join("two")).unwrap();
    let mut mirror =
        Mirror::new(File::open(from).unwrap(), File::open(to).unwrap(), &none, &|_| Ok(()));
    mirror.pass().unwrap();
    let inode = |name| fs::metadata(to.join(name)).unwrap().ino();
    assert_eq!(inode("one"), inode("two"));

    let time = |name| fs::metadata(from.join(name)).unwrap().modified().unwrap();
    let rewrite = |name, text, time| {
        write(from, name, text);
        File::open(from.join(name)).unwrap().set_modified(time).unwrap();
    };
    rewrite("song", "new", time("song"));
    fs::remove_file(from.join("two")).unwrap();
    rewrite("two", "1", time("one"));
    for (old, new) in [("a", "c"), ("b", "a"), ("c", "b")] {
        fs::rename(from.join(old), from.join(new)).unwrap();
    }
    fs::remove_dir_all(from.join("gone")).unwrap();
    symlink("song", from.join("gone")).unwrap();
    mirror.finish().unwrap();
    let read = |name| fs::read_to_string(to.join(name)).unwrap();
    assert_eq!(["song", "a/file", "b/file", "gone"].map(read), ["new", "b", "a", "new"]);
    assert_ne!(inode("one"), inode("two"));
}

#[test]
#[ignore = "needs root"]
fn added_file_changes_nothing_that_exists_and_follows_no_link() {
    let ((from, to), elsewhere) = (trees(), tempfile::tempdir().unwrap());
    let (from, to) = (from.path(), to.path());
    for name in ["closed/new", "closed/taken", "link/new"] {
        write(from, name, "set");
    }
    write(to, "closed/taken", "live");
    fs::set_permissions(to.join("closed"), fs::Permissions::from_mode(0o700)).unwrap();
    symlink(elsewhere.path(), to.join("link")).unwrap();
    let added = ["closed/new", "closed/taken", "link/new"].map(|it| {
        add(&File::open(from).unwrap(), &File::open(to).unwrap(), Path::new(it)).unwrap()
    });
    assert_eq!(added, [true, false, false]);
    assert_eq!(fs::read_to_string(to.join("closed/taken")).unwrap(), "live");
    assert_eq!(fs::metadata(to.join("closed")).unwrap().mode() & 0o777, 0o700);
    assert!(!elsewhere.path().join("new").exists());
}

#[test]
fn deep_directories_are_folded_below_the_limit_and_return() {
    let top = tempfile::tempdir().unwrap();
    let (root, name) = (File::open(top.path()).unwrap(), "d".repeat(200));
    (0..50).fold(root.try_clone().unwrap(), |parent, _| {
        rustix::fs::mkdirat(&parent, &name, rustix::fs::Mode::RWXU).unwrap();
        tree::open_directory(&parent, &name).unwrap()
    });
    deep::prepare(top.path()).unwrap();
    let mut known = None;
    for _ in 0..2 {
        known = Some(deep::fold(top.path(), known).unwrap());
        tree::walk(&root, |path, _| {
            assert!(path.as_os_str().len() < 3_500);
            Ok(tree::Next::Enter)
        })
        .unwrap();
        deep::unfold(top.path()).unwrap();
        tree::open_below(&root, Path::new(&[name.as_str(); 50].join("/"))).unwrap();
        assert_eq!(fs::read_dir(top.path().join("deep")).unwrap().count(), 0);
    }
}

#[test]
fn patterns_of_exclude_name_the_directories_that_they_did_for_rsync() {
    let exclude =
        ["/log/", "cache", "/data/*/tmp/", "/queue/*", "/spool/***"].map(str::to_owned).to_vec();
    let excluded = FilesSettings { exclude, ..FilesSettings::default() }.excluded();
    for path in ["log", "cache", "a/b/cache", "data/x/tmp", "queue", "spool"] {
        assert!(excluded.is_match(path), "{path}");
    }
    for path in ["a/log", "logs", "cached", "data/x/y/tmp", "data"] {
        assert!(!excluded.is_match(path), "{path}");
    }
}
