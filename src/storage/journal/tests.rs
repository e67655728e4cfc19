//! Tests of the limit on the number of segments (files) of a replay journal, and of unreadable
//! checkpoints (the snapshots of a running kernel with which segments begin).

use std::fs;
use std::path::Path;

use biplane_model::{Incarnation, MemberId};

use super::limits::FILES;
use super::{BeginningError, Header, Ring, find, read_kernel};

/// Creates `count` segments of incarnation 1. They are hard links to one empty file, which is fast.
fn segments(dir: &Path, count: usize) {
    let empty = dir.join("empty");
    fs::write(&empty, b"").unwrap();
    for number in 1..=count {
        fs::hard_link(&empty, dir.join(format!("{:010}-{number:06}.journal", 1))).unwrap();
    }
}

#[test]
fn find_rejects_directory_with_too_many_segments() {
    let dir = tempfile::tempdir().unwrap();
    segments(dir.path(), FILES);
    assert_eq!(find(dir.path()).unwrap().segments.len(), FILES);
    fs::write(dir.path().join("0000000002-000001.journal"), b"").unwrap();
    let refused = find(dir.path()).expect_err("one too many");
    assert_eq!(refused.to_string(), "more than 4096 segments");
}

#[test]
fn ring_limits_segment_count_by_deleting_oldest() {
    let dir = tempfile::tempdir().unwrap();
    segments(dir.path(), FILES + 1);
    let mut ring = Ring::open(dir.path(), 1 << 30).unwrap();
    let mut header = Header::of("test".to_owned(), MemberId(1), Incarnation(2));
    for (segment, oldest) in [(1, 3), (2, 4)] {
        header.segment = segment;
        ring.begin(&header, b"{}").unwrap();
        let found = find(dir.path()).unwrap().segments;
        assert_eq!(found.len(), FILES);
        assert!(found[0].ends_with(format!("{:010}-{oldest:06}.journal", 1)), "{:?}", found[0]);
    }
}

#[test]
fn checkpoint_with_other_layout_is_refused_with_advice() {
    let error = read_kernel(br#"{"Kernel":{"me":1,"leading":{}}}"#).unwrap_err();
    assert!(matches!(error, BeginningError::OtherBuild(_)), "{error}");
    let why = error.to_string();
    assert!(why.contains("missing field") && why.contains("the build that wrote it"), "{why}");
    assert!(matches!(read_kernel(b"{"), Err(BeginningError::Damaged(_))));
}
