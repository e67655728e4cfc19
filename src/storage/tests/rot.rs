//! Bit-rot tests: after bits flip on an idle disk, the store either reports an error or returns
//! unchanged data.

use redb::StorageBackend as _;

use super::super::*;
use super::workload::{Draws, after, identity, next_batch, same};

/// Returns a disk with a store on it, and the store's content. Unless `closed` is set, the power
/// fails before a clean close.
fn written(seed: u64, closed: bool) -> (SimDisk, Recovered) {
    let disk = SimDisk::new(seed);
    let mut store = RedbStore::open_backend(disk.clone(), &identity()).unwrap();
    let mut held = store.recover().unwrap();
    let mut draws = Draws(seed);
    for number in 1..20 {
        let batch = next_batch(&mut draws, &held, number);
        store.persist(&batch).unwrap();
        held = after(&held, &batch);
    }
    if !closed {
        disk.crash_after(0);
    }
    drop(store);
    disk.power_cycle();
    (disk, held)
}

fn read(disk: SimDisk) -> Result<Recovered, StoreError> {
    RedbStore::open_backend(disk, &identity()).and_then(|mut store| store.recover())
}

#[test]
fn bit_flip_in_closed_file_is_harmless_or_refused() {
    let mut refused = 0;
    let mut harmless = 0;
    for seed in 0..300 {
        let (disk, held) = written(seed % 10, true);
        if seed % 3 == 0 {
            disk.rot_at(usize::try_from(seed).unwrap() * 13);
        } else {
            (0..=seed).for_each(|_| disk.rot());
        }
        match read(disk) {
            Ok(found) => {
                assert!(same(&found, &held), "seed {seed}: wrong data without a word");
                harmless += 1;
            }
            Err(StoreError::Corrupt(_) | StoreError::Failed(_) | StoreError::Newer(_)) => {
                refused += 1
            }
            Err(error) => panic!("seed {seed}: {error}"),
        }
    }
    assert!(refused > 50 && harmless > 5, "{refused} {harmless}");
}

/// A page header holds the number of rows, so a flipped bit there hides rows without damaging any.
#[test]
fn page_with_wrong_row_count_is_refused() {
    let page = 4_096;
    let (disk, _) = written(4, true);
    let pages = usize::try_from(disk.len().unwrap()).unwrap() / page;
    let mut refused = 0;
    for number in 1..pages {
        let (disk, held) = written(4, true);
        let mut kind = [0; 2];
        disk.read((number * page) as u64, &mut kind).unwrap();
        if kind == [0; 2] {
            continue;
        }
        disk.rot_at((number * page + 2) * 8);
        match read(disk) {
            Ok(found) => assert!(same(&found, &held), "page {number}: rows vanished"),
            Err(_) => refused += 1,
        }
    }
    assert!(refused > 3, "{refused} of {pages}");
}

/// Bit rot in the newest write must not be mistaken for a torn write. Rolling it back could forget
/// an acknowledged vote.
#[test]
fn bit_flip_after_power_loss_is_harmless_or_refused() {
    let mut refused = 0;
    for seed in 0..200 {
        let (disk, held) = written(seed % 10, false);
        (0..=seed % 20).for_each(|_| disk.rot());
        match read(disk) {
            Ok(found) => assert!(same(&found, &held), "seed {seed}: wrong data without a word"),
            Err(_) => refused += 1,
        }
    }
    assert!(refused > 20, "{refused}");
}

/// Only one bit in the file header can silently undo the newest write: the one that selects which
/// of the two commit slots is current. With the other slot selected, the file looks as if the power
/// had failed between the two phases of that write.
#[test]
fn only_commit_slot_bit_silently_undoes_newest_write() {
    let which_place = 9 * 8;
    let head = (which_place..which_place + 8).chain((0..320 * 8).step_by(19));
    let mut silent: Vec<usize> = Vec::new();
    for bit in head {
        for closed in [true, false] {
            let (disk, held) = written(4, closed);
            disk.rot_at(bit);
            silent.extend(read(disk).is_ok_and(|found| !same(&found, &held)).then_some(bit));
        }
    }
    assert_eq!(silent, [which_place]);
}
