//! Tests that verification detects every change to an exported audit log.
//!
//! A noted head is a hash of the chain that the user saved earlier from `biplane audit head`, and
//! that the export must contain.

use biplane_kernel::ledger::{Audit, AuditRecord};
use biplane_model::WallTime;
use sha2::{Digest as _, Sha256};

use super::file::{Sum, digits};
use super::judge::FAULTS;
use super::*;

/// Builds the lines of an export with `count` entries.
fn export(count: u64) -> Vec<String> {
    let mut audit = Audit::default();
    let header =
        Header { biplane_audit: FORMAT, cluster: "test".to_owned(), exported_at: WallTime(1) };
    let mut lines = vec![serde_json::to_string(&header).unwrap()];
    for index in 1..=count {
        let data = format!("{{\"format\":1,\"at\":{index},\"by\":\"ann\"}}").into_bytes();
        let before = audit.head.clone();
        audit.chain(index, 1, &data);
        let head = audit.head.clone();
        let record = AuditRecord { index, term: 1, before, head, data: data.into() };
        lines.push(serde_json::to_string(&record.line()).unwrap());
    }
    let first = (count > 0).then_some(1);
    let footer = Footer { end: audit.stands(), entries: Some(count), first };
    lines.push(serde_json::to_string(&footer).unwrap());
    summed(lines)
}

/// Appends the checksum line.
fn summed(mut lines: Vec<String>) -> Vec<String> {
    let sha256 = digits(Sha256::new().chain_update(text(&lines)));
    lines.push(serde_json::to_string(&Sum { sha256 }).unwrap());
    lines
}

fn text(lines: &[String]) -> String {
    lines.iter().map(|line| format!("{line}\n")).collect()
}

fn faults(lines: &[String], noted: &[String]) -> Vec<String> {
    judge(text(lines).as_bytes(), noted).faults
}

fn head_of(line: &str) -> String {
    serde_json::from_str::<AuditLine>(line).unwrap().head
}

#[test]
fn unmodified_export_verifies_against_noted_heads() {
    let lines = export(9);
    let noted = [head_of(&lines[9]), head_of(&lines[3])];
    assert_eq!(faults(&lines, &noted), Vec::<String>::new());
}

#[test]
fn modified_entry_is_reported_with_its_index() {
    let lines = export(9);
    for number in 1..=9 {
        let mut changed = lines.clone();
        changed[number] = changed[number].replacen("ann", "bob", 1);
        let reported = faults(&changed, &[]);
        assert_eq!(reported.len(), 1, "{reported:?}");
        assert!(
            reported[0].starts_with(&format!("entry {number} (line {})", number + 1)),
            "{reported:?}"
        );
    }
    // Change each byte of one line in turn.
    let line = lines[4].clone();
    for at in 0..line.len() {
        let mut bytes = line.clone().into_bytes();
        bytes[at] = if bytes[at] == b'0' { b'1' } else { b'0' };
        let mut changed = lines.clone();
        changed[4] = String::from_utf8(bytes).unwrap();
        assert!(!faults(&changed, &[]).is_empty(), "byte {at}: {}", changed[4]);
    }
}

#[test]
fn rehashed_entry_breaks_the_link_to_the_next() {
    let mut lines = export(9);
    let mut line: AuditLine = serde_json::from_str(&lines[5]).unwrap();
    let mut audit = Audit { head: line.before.as_str().into(), ..Audit::default() };
    line.entry = line.entry.map(|entry| entry.replace("ann", "bob"));
    audit.chain(line.index, line.term, line.entry.as_ref().unwrap().as_bytes());
    line.head = audit.head.to_string();
    assert!(line.is_sound());
    lines[5] = serde_json::to_string(&line).unwrap();
    let reported = faults(&lines, &[]);
    assert!(
        reported.len() == 1 && reported[0].starts_with("between entry 5 and entry 6"),
        "{reported:?}"
    );
}

#[test]
fn removed_or_reordered_entry_is_detected() {
    let mut lines = export(9);
    lines.remove(4);
    let reported = faults(&lines, &[]);
    assert!(
        reported.len() == 1 && reported[0].starts_with("between entry 3 and entry 5"),
        "{reported:?}"
    );
    let mut lines = export(9);
    lines.swap(4, 5);
    assert!(!faults(&lines, &[]).is_empty());
}

#[test]
fn truncation_is_detected_by_the_footer_or_a_noted_head() {
    let lines = export(9);
    let noted = head_of(&lines[9]);
    let reported = faults(&lines[..8], &[]);
    assert_eq!(reported, ["the end of the file is missing"]);
    // The truncation is detected with the original footer put back. With a rewritten footer, only a
    // noted head reveals it.
    let with_end = [&lines[..8], &lines[10..]].concat();
    let reported = faults(&with_end, &[]);
    assert!(
        reported.len() == 1 && reported[0].starts_with("entries after entry 7 are missing"),
        "{reported:?}"
    );
    let mut shorter = lines[..8].to_vec();
    let end = AuditHead { count: 7, index: 7, head: head_of(&lines[7]) };
    let footer = Footer { end, entries: Some(7), first: Some(1) };
    shorter.push(serde_json::to_string(&footer).unwrap());
    let shorter = summed(shorter);
    assert_eq!(faults(&shorter, &[]), Vec::<String>::new(), "nothing in it says so");
    let reported = faults(&shorter, &[noted]);
    assert!(reported.len() == 1 && reported[0].starts_with("the noted head"), "{reported:?}");
}

#[test]
fn foreign_file_or_newer_format_is_rejected() {
    assert!(faults(&["{}".to_owned()], &[])[0].starts_with("line 1 is not the beginning"));
    let newer = r#"{"biplane_audit":3,"cluster":"x","exported_at":1}"#.to_owned();
    assert!(faults(&[newer], &[])[0].contains("newer than this version supports"));
    assert!(!judge(&b"\xff\xfe"[..], &[]).faults.is_empty());
}

#[test]
fn export_page_stops_at_a_gap_or_the_last_index() {
    let lines: Vec<AuditLine> =
        export(9)[1..10].iter().map(|line| serde_json::from_str(line).unwrap()).collect();
    let indices = |lines: Vec<AuditLine>| lines.iter().map(|line| line.index).collect::<Vec<_>>();
    assert_eq!(indices(gapless_prefix(lines.clone(), None, 7)), [1, 2, 3, 4, 5, 6, 7]);
    let gap = [&lines[..3], &lines[5..]].concat();
    assert_eq!(indices(gapless_prefix(gap, None, 9)), [1, 2, 3]);
    assert!(gapless_prefix(lines[5..].to_vec(), Some(&lines[2].head), 9).is_empty());
}

#[test]
fn errors_over_the_limit_are_omitted() {
    for wrong in [FAULTS, FAULTS + 1] {
        let mut lines = export(0);
        assert_eq!(faults(&lines, &[]), Vec::<String>::new());
        lines.splice(1..1, std::iter::repeat_n("x".to_owned(), wrong));
        let reported = faults(&lines, &[]);
        assert_eq!(reported.len(), FAULTS, "of {wrong}");
        assert!(
            reported[FAULTS - 1].starts_with(&format!("line {} is not", FAULTS + 1)),
            "{reported:?}"
        );
    }
}

#[test]
fn removed_leading_entries_are_detected_even_if_none_remain() {
    for cut in 1..=9 {
        let mut lines = export(9);
        lines.drain(1..=cut);
        let reported = faults(&lines, &[]);
        assert!(reported[0].contains("export began with entry 1"), "{cut}: {reported:?}");
    }
}

#[test]
fn any_changed_or_inserted_byte_is_detected() {
    let whole = text(&export(3));
    for at in 0..whole.len() {
        let mut bytes = whole.clone().into_bytes();
        bytes[at] = if bytes[at] == b'0' { b'1' } else { b'0' };
        assert_ne!(judge(bytes.as_slice(), &[]).faults, Vec::<String>::new(), "byte {at}");
        let mut longer = whole.clone().into_bytes();
        longer.insert(at, b' ');
        assert_ne!(judge(longer.as_slice(), &[]).faults, Vec::<String>::new(), "before {at}");
    }
    let longer = format!("{whole}\n");
    assert!(judge(longer.as_bytes(), &[]).faults[0].contains("comes after the end"));
}

/// All entries are rewritten as a chain that starts from the noted head.
#[test]
fn chain_that_only_starts_from_a_noted_head_is_rejected() {
    let lines = export(9);
    let noted = head_of(&lines[9]);
    let mut audit = Audit { head: noted.as_str().into(), ..Audit::default() };
    let mut forged = vec![lines[0].clone()];
    for index in 1..=9 {
        let data = format!("{{\"format\":1,\"at\":{index},\"by\":\"eve\"}}").into_bytes();
        let before = audit.head.clone();
        audit.chain(index, 1, &data);
        let record =
            AuditRecord { index, term: 1, before, head: audit.head.clone(), data: data.into() };
        forged.push(serde_json::to_string(&record.line()).unwrap());
    }
    let footer = Footer { end: audit.stands(), entries: Some(9), first: Some(1) };
    forged.push(serde_json::to_string(&footer).unwrap());
    assert!(faults(&summed(forged), &[noted])[0].starts_with("the noted head"));
}

#[test]
fn endless_line_is_refused() {
    let faults = judge(BufReader::new(std::io::repeat(0)), &[]).faults;
    assert!(faults[0].starts_with("line 1 is longer than any entry"), "{faults:?}");
}
