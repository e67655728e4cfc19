//! Tests with real files: creating and reopening stores, and the refusals with their advice to
//! operators.

use std::fs;
use std::path::Path;

use biplane_model::MemberId;

use super::super::birth::TOKEN_BYTES;
use super::super::*;
use super::workload::{Draws, after, identity, members, next_batch, same};

fn token(random: &str) -> String {
    format!("{random} members=1,2,3\n")
}

fn born(dir: &Path) -> RedbStore {
    fs::write(dir.join(BIRTH_TOKEN_FILE), token("0123abcd")).unwrap();
    open_dir(dir, &identity()).unwrap()
}

fn refusal(dir: &Path) -> StoreError {
    let opened = open_dir(dir, &identity()).and_then(|mut store| store.recover());
    opened.expect_err("it must be refused")
}

#[test]
fn reopened_store_has_written_data_and_higher_incarnation() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = born(dir.path());
    assert!(!dir.path().join(BIRTH_TOKEN_FILE).exists(), "the token is spent");
    let mut held = store.recover().unwrap();
    let mut draws = Draws(1);
    for number in 1..40 {
        let batch = next_batch(&mut draws, &held, number);
        store.persist(&batch).unwrap();
        held = after(&held, &batch);
    }
    assert!(matches!(refusal(dir.path()), StoreError::InUse));
    drop(store);
    for _ in 0..3 {
        let found = open_dir(dir.path(), &identity()).unwrap().recover().unwrap();
        assert!(same(&found, &held) && found.incarnation > held.incarnation);
        held = found;
    }
}

#[test]
fn store_without_permission_is_refused_as_denied() {
    use std::os::unix::fs::PermissionsExt as _;
    let dir = tempfile::tempdir().unwrap();
    drop(born(dir.path()));
    let store = dir.path().join(STORE_FILE);
    fs::set_permissions(&store, fs::Permissions::from_mode(0o400)).unwrap();
    let opening = std::thread::spawn(move || {
        // Root ignores the mode, unless this thread gives up its capabilities.
        let mut sets = rustix::thread::capabilities(None).unwrap();
        sets.effective.remove(sets.permitted);
        rustix::thread::set_capabilities(None, sets).unwrap();
        RedbStore::open_file(&store, &identity()).unwrap_err().to_string()
    });
    let output = opening.join().unwrap();
    assert!(output.contains("access is denied"), "{output}");
}

#[test]
fn store_file_is_made_private_on_create_and_open() {
    use std::os::unix::fs::PermissionsExt as _;
    let dir = tempfile::tempdir().unwrap();
    drop(born(dir.path()));
    let store = dir.path().join(STORE_FILE);
    let mode = || fs::metadata(&store).unwrap().permissions().mode() & 0o777;
    assert_eq!(mode(), 0o600);
    fs::set_permissions(&store, fs::Permissions::from_mode(0o644)).unwrap();
    drop(open_dir(dir.path(), &identity()).unwrap());
    assert_eq!(mode(), 0o600);
}

#[test]
fn directory_without_store_or_token_is_refused_with_advice() {
    let dir = tempfile::tempdir().unwrap();
    for path in [dir.path().to_owned(), dir.path().join("missing")] {
        let refused = refusal(&path);
        assert!(matches!(refused, StoreError::NoBirth(_)));
        assert!(refused.to_string().contains("must not vote again"));
    }
}

#[test]
fn wiped_store_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    drop(born(dir.path()));
    let store = dir.path().join(STORE_FILE);
    fs::write(&store, b"").unwrap();
    assert!(matches!(refusal(dir.path()), StoreError::Corrupt(_)), "emptied");
    fs::write(&store, vec![0; 1 << 20]).unwrap();
    assert!(matches!(refusal(dir.path()), StoreError::Corrupt(_)), "all zeros");
    drop(redb::Database::create(dir.path().join("fresh")).unwrap());
    fs::rename(dir.path().join("fresh"), &store).unwrap();
    assert!(matches!(refusal(dir.path()), StoreError::Corrupt(_)), "a fresh file of redb's");
    fs::remove_file(&store).unwrap();
    assert!(matches!(refusal(dir.path()), StoreError::NoBirth(_)), "removed");
}

#[test]
fn interrupted_store_creation_resumes() {
    let dir = tempfile::tempdir().unwrap();
    // Interrupted while the store was being created.
    fs::write(dir.path().join("biplane.redb.new"), vec![3; 5_000]).unwrap();
    drop(born(dir.path()));
    // Interrupted after the store was renamed, but before the token was removed.
    let mut store = born(dir.path());
    let held = store.recover().unwrap();
    store.persist(&next_batch(&mut Draws(1), &held, 1)).unwrap();
    drop(store);
    let found = born(dir.path()).recover().unwrap();
    assert_eq!(found.hard_state.term, 1, "a store that is there is not made anew");
}

#[test]
fn different_birth_token_beside_store_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    drop(born(dir.path()));
    fs::write(dir.path().join(BIRTH_TOKEN_FILE), token("another")).unwrap();
    let refused = refusal(dir.path());
    assert!(matches!(refused, StoreError::OtherBirth(_)));
    assert!(refused.to_string().contains("remove the file birth-token"), "{refused}");
    assert!(dir.path().join(BIRTH_TOKEN_FILE).exists());
    fs::write(dir.path().join(BIRTH_TOKEN_FILE), vec![b'a'; 5_000]).unwrap();
    assert!(matches!(refusal(dir.path()), StoreError::Failed(_)));
}

#[test]
fn store_of_other_cluster_or_member_is_refused_naming_owner() {
    let dir = tempfile::tempdir().unwrap();
    drop(born(dir.path()));
    let others = [
        Identity { member: MemberId(2), ..identity() },
        Identity { cluster: "other".to_owned(), ..identity() },
    ];
    for other in others {
        let refused = open_dir(dir.path(), &other).unwrap_err();
        assert!(matches!(refused, StoreError::Foreign { .. }), "{refused}");
        assert!(refused.to_string().contains("controller 1 of cluster test"), "{refused}");
    }
}

#[test]
fn cluster_file_members_must_match_founders_except_for_replacements() {
    let dir = tempfile::tempdir().unwrap();
    let file = |ids: &[u64]| Identity {
        members: ids.iter().copied().map(MemberId).collect(),
        ..identity()
    };
    let refused = |ids: &[u64]| {
        let refused = open_dir(dir.path(), &file(ids)).unwrap_err();
        assert!(matches!(refused, StoreError::OtherMembers { .. }), "{refused}");
        assert!(refused.to_string().contains("created with 1, 2, 3"), "{refused}");
    };
    let lists: [&[u64]; 4] = [&[1], &[1, 2], &[1, 2, 4], &[1, 2, 3, 4]];
    let path = dir.path().join(BIRTH_TOKEN_FILE);
    fs::write(&path, birth_token(&[7; 16], members([1, 2, 3]))).unwrap();
    lists.into_iter().for_each(refused);
    assert!(
        path.exists() && !dir.path().join(STORE_FILE).exists(),
        "nothing is spent on a refusal"
    );
    drop(open_dir(dir.path(), &identity()).unwrap());
    // Only a replacement may change the controllers: it keeps their number and adds a higher id.
    let impossible: [&[u64]; 4] = [&[1], &[1, 2], &[0, 1, 2], &[1, 2, 3, 4]];
    impossible.into_iter().for_each(refused);
    let founders = open_dir(dir.path(), &file(&[1, 2, 4])).unwrap().founders().unwrap();
    assert_eq!(founders, [1, 2, 3].map(MemberId));
}

#[test]
fn malformed_birth_token_is_refused() {
    for text in ["", "0123abcd", "0123abcd members=", "0123abcd members=1,x", "ab members=1,2,3,"] {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join(BIRTH_TOKEN_FILE), text).unwrap();
        assert!(matches!(refusal(dir.path()), StoreError::NoToken(_)), "{text:?}");
    }
}

#[test]
fn birth_token_over_size_limit_is_refused() {
    let most = usize::try_from(TOKEN_BYTES).unwrap();
    let of = |bytes: usize| token(&"a".repeat(bytes - token("").len()));
    let [longest, longer] = [most, most + 1].map(|bytes| {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join(BIRTH_TOKEN_FILE), of(bytes)).unwrap();
        open_dir(dir.path(), &identity()).map(drop)
    });
    longest.unwrap();
    let refused = longer.expect_err("a byte too long").to_string();
    assert!(refused.contains("is longer than 256 bytes"), "{refused}");
    // The longest token that `init` creates.
    let controllers = (0..9).map(|number| MemberId(u64::MAX - number));
    assert!(birth_token(&[7; 16], controllers).len() <= most);
}

#[test]
fn newer_store_format_is_refused_with_advice() {
    let dir = tempfile::tempdir().unwrap();
    drop(born(dir.path()));
    let database = redb::Database::open(dir.path().join(STORE_FILE)).unwrap();
    let write = database.begin_write().unwrap();
    let meta = redb::TableDefinition::<&str, &[u8]>::new("meta");
    let format = record::encode(&(limits::FORMAT + 1)).unwrap();
    write.open_table(meta).unwrap().insert("format", format.as_slice()).unwrap();
    write.commit().unwrap();
    drop(database);
    let refused = refusal(dir.path());
    assert!(matches!(refused, StoreError::Newer(2)), "{refused}");
    assert!(refused.to_string().contains("start a newer biplane"), "{refused}");
}

#[test]
fn garbled_or_truncated_store_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join(STORE_FILE);
    let mut store = born(dir.path());
    let recovered = store.recover().unwrap();
    store.persist(&next_batch(&mut Draws(1), &recovered, 1)).unwrap();
    drop(store);
    let bytes = fs::read(&path).unwrap();
    for len in [1, 100, 4_096, bytes.len() / 2, bytes.len() - 1] {
        fs::write(&path, &bytes[..len]).unwrap();
        assert!(matches!(refusal(dir.path()), StoreError::Corrupt(_)), "cut to {len} bytes");
    }
    fs::write(&path, vec![0x5a; 20_000]).unwrap();
    let refused = refusal(dir.path());
    assert!(refused.to_string().contains("Do not put an older copy in its place"), "{refused}");
}

#[test]
fn log_with_gap_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = born(dir.path());
    let held = store.recover().unwrap();
    let mut draws = Draws(1);
    let mut batch = next_batch(&mut draws, &held, 1);
    while batch.entries.len() < 3 {
        batch = next_batch(&mut draws, &held, 1);
    }
    batch.entries.remove(1);
    store.persist(&batch).unwrap();
    drop(store);
    let refused = refusal(dir.path());
    assert!(matches!(&refused, StoreError::Corrupt(why) if why.contains("gap")), "{refused}");
}

#[test]
fn check_finds_store_of_another_member_or_cluster_even_while_it_is_open() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = born(dir.path());
    store.recover().unwrap();
    let before = fs::read(dir.path().join(STORE_FILE)).unwrap();
    check_dir(dir.path(), Some(&identity())).unwrap();
    for other in [
        Identity { member: MemberId(9), ..identity() },
        Identity { cluster: "other".to_owned(), ..identity() },
    ] {
        let checked = check_dir(dir.path(), Some(&other));
        assert!(matches!(checked, Err(StoreError::Foreign { .. })), "{checked:?}");
    }
    assert_eq!(fs::read(dir.path().join(STORE_FILE)).unwrap(), before);
}
