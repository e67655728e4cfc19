//! Verifies an exported audit log.

use std::io::{BufRead, Read as _};

use biplane_api::limits::ANSWER_BYTES;
use biplane_kernel::ledger::{AuditLine, Restored};
use serde::Serialize;
use sha2::{Digest as _, Sha256};

use super::file::{FORMAT, Footer, Header, Sum, digits};

/// The result of verifying an export: its range of entries and any errors.
#[derive(Debug, Default, Serialize)]
pub(super) struct Verified {
    pub(super) entries: u64,
    pub(super) first: Option<u64>,
    pub(super) last: Option<u64>,
    pub(super) head: String,
    pub(super) faults: Vec<String>,
}

/// Maximum number of errors that `audit verify` reports. Further ones are omitted.
pub(super) const FAULTS: usize = 100;

/// The state of a verification that reads an export line by line.
#[derive(Default)]
struct Judge<'a> {
    noted: &'a [String],
    seen: Vec<&'a String>,
    /// Whether the format requires a final checksum.
    summed: bool,
    footer: Option<Footer>,
    /// The running hash of the bytes read so far.
    sum: Sha256,
    final_checksums: Option<(String, Sum)>,
    /// The last restore that the file records.
    restored: Option<Restored>,
    done: Verified,
}

pub(super) fn judge(mut file: impl BufRead, noted: &[String]) -> Verified {
    let mut judge = Judge { noted, ..Judge::default() };
    let mut bytes = Vec::new();
    for place in 1.. {
        bytes.clear();
        // Each entry of an export has come in one response of the API.
        match file.by_ref().take(ANSWER_BYTES as u64 + 1).read_until(b'\n', &mut bytes) {
            Ok(0) => break,
            Ok(length) if length > ANSWER_BYTES => {
                judge.fault(format!("line {place} is longer than any entry: the file is damaged"));
                break;
            }
            Ok(_) => {}
            Err(error) => {
                judge.fault(format!("line {place} cannot be read: {error}"));
                break;
            }
        }
        match std::str::from_utf8(&bytes) {
            Ok(text) if place == 1 => judge.header(text),
            Ok(text) => judge.line(place, text),
            Err(_) => judge.fault(format!("line {place} is not text: it was changed")),
        }
        judge.sum.update(&bytes);
    }
    judge.end()
}

impl Judge<'_> {
    fn fault(&mut self, what: String) {
        if self.done.faults.len() < FAULTS {
            self.done.faults.push(what);
        }
    }

    fn header(&mut self, text: &str) {
        match serde_json::from_str::<Header>(text) {
            Ok(header) if header.biplane_audit <= FORMAT => self.summed = header.biplane_audit > 1,
            Ok(header) => {
                let format = header.biplane_audit;
                self.fault(format!("format {format} is newer than this version supports"));
            }
            Err(_) => self.fault("line 1 is not the beginning of an export".to_owned()),
        }
    }

    fn line(&mut self, place: usize, text: &str) {
        if self.final_checksums.is_some() {
            return self.fault(format!("line {place} comes after the end"));
        }
        if let Ok(sum) = serde_json::from_str::<Sum>(text) {
            // The checksum does not cover its own line, so that line must have exactly the
            // canonical form.
            if text != format!("{{\"sha256\":\"{}\"}}\n", sum.sha256) {
                self.fault("the last line was changed".to_owned());
            }
            self.final_checksums = Some((digits(self.sum.clone()), sum));
            return;
        }
        if let Ok(end) = serde_json::from_str::<Footer>(text) {
            self.footer = Some(end);
            return;
        }
        let Ok(line) = serde_json::from_str::<AuditLine>(text) else {
            return self.fault(format!("line {place} is not an entry of the log: it was changed"));
        };
        let index = line.index;
        if self.footer.is_some() {
            self.fault(format!("line {place}: entry {index} comes after the end"));
        }
        if !line.is_sound() {
            self.fault(format!(
                "entry {index} (line {place}) was changed: its hash does not match"
            ));
        }
        if let Some(last) = self.done.last.filter(|_| self.done.head != line.before) {
            self.fault(format!(
                "between entry {last} and entry {index} (line {place}) entries were removed or changed"
            ));
        }
        // A hash that the user noted and passed with `--head` must be an entry's own hash. A
        // matching `before` hash does not prove that the noted entry is in the file.
        let here = |head: &&String| **head == line.head;
        self.seen.extend(self.noted.iter().filter(here));
        if let Some(restored) = line.entry.as_deref().and_then(Restored::in_audit_entry) {
            // A restored log continues the hash chain of its backup, but may lack the backup's
            // entries.
            self.seen.extend(self.noted.iter().filter(|head| **head == line.before));
            self.restored = Some(restored);
        }
        self.done.entries += 1;
        self.done.first.get_or_insert(index);
        self.done.last = Some(index);
        self.done.head = line.head;
    }

    fn end(mut self) -> Verified {
        match (self.footer.take(), self.final_checksums.take()) {
            (Some(footer), Some((is, Sum { sha256 }))) => {
                self.ends(&footer);
                // Report a checksum mismatch only if no more specific error was found.
                if is != sha256 && self.done.faults.is_empty() {
                    self.fault(
                        "a byte outside the entries was changed: the checksum in the last line does not match"
                            .to_owned(),
                    );
                }
            }
            (Some(footer), None) if !self.summed => self.ends(&footer),
            _ => self.fault("the end of the file is missing".to_owned()),
        }
        let missing = self.noted.iter().filter(|head| !self.seen.contains(head));
        let missing: Vec<String> = missing.cloned().collect();
        for head in missing {
            if let Some(Restored { at, from_index, .. }) = &self.restored {
                self.fault(format!(
                    "the noted head {head} matches no entry: if it was noted after entry {from_index}, it was lost by the restore at {at}"
                ));
                continue;
            }
            self.fault(format!(
                "the noted head {head} matches no entry: the end was removed, or this is another log"
            ));
        }
        self.done
    }

    /// Compares the entries with the footer.
    fn ends(&mut self, Footer { end, entries, first }: &Footer) {
        if let Some(first) = first.filter(|first| self.done.first != Some(*first)) {
            self.fault(format!("the beginning is missing: the export began with entry {first}"));
        }
        let none = self.done.entries == 0;
        if end.head != self.done.head && !(none && *entries == Some(0)) {
            let last = self.done.last.unwrap_or_default();
            self.fault(format!(
                "entries after entry {last} are missing: the export ended at entry {}",
                end.index
            ));
        }
        let wrote = entries.filter(|wrote| *wrote != self.done.entries);
        if let Some(wrote) = wrote.filter(|_| self.done.faults.is_empty()) {
            self.fault(format!(
                "the export had {wrote} entries, but the file has {}",
                self.done.entries
            ));
        }
    }
}
