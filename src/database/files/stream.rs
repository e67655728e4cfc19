//! Reads along in the stream of `btrfs send`, which tells what has changed at no cost in the size of the tree.

use super::owners::Numbers;

/// `btrfs-stream`, a zero and the version.
const STREAM_HEAD: usize = 17;
/// A command's length, its number and its checksum.
const COMMAND_HEAD: usize = 10;
/// `btrfs receive` puts the snapshot's name before each path, and the two must fit into 4,096 bytes.
const PATH_BYTES: usize = 3_900;

const MKFILE: u16 = 3;
const SYMLINK: u16 = 8;
const LINK: u16 = 10;
const UNLINK: u16 = 11;
const SET_XATTR: u16 = 13;
const WRITE: u16 = 15;

const UID: u16 = 6;
const GID: u16 = 7;
const XATTR_NAME: u16 = 13;
const XATTR_DATA: u16 = 14;
const PATH: u16 = 15;
const PATH_TO: u16 = 16;
const PATH_LINK: u16 = 17;
const FILE_OFFSET: u16 = 18;
const DATA: u16 = 19;

/// The tags of an ACL's entries for a user and a group other than the file's own.
const ACL_USER: u16 = 2;
const ACL_GROUP: u16 = 8;

/// The changes that a stream has contained so far.
#[derive(Debug, Default)]
pub(super) struct Changes {
    pub(super) owners: Numbers,
    /// Whether a new link may lead out of the volume.
    pub(super) has_outward_link: bool,
    pub(super) has_long_path: bool,
    /// The number of writes that do not go on where the last one to their file has ended, as those of a database.
    pub(super) scattered: u64,
    created: u64,
    written: u64,
    linked: u64,
    unlinked: u64,
    last_written: Vec<u8>,
    /// The end of the last write in that file.
    written_until: Option<u64>,
    /// The start of a command whose end has not arrived.
    unread: Vec<u8>,
    has_begun: bool,
}

fn attributes(mut bytes: &[u8]) -> impl Iterator<Item = (u16, &[u8])> {
    std::iter::from_fn(move || {
        let (&[a, b, c, d], rest) = bytes.split_first_chunk()?;
        let value;
        (value, bytes) = rest.split_at_checked(u16::from_le_bytes([c, d]).into())?;
        Some((u16::from_le_bytes([a, b]), value))
    })
}

impl Changes {
    /// Returns about how many existing files were deleted or written to.
    pub(super) const fn touched(&self) -> u64 {
        // A file that is renamed is linked and unlinked.
        self.unlinked.saturating_sub(self.linked) + self.written.saturating_sub(self.created)
    }

    pub(super) fn read(&mut self, bytes: &[u8]) {
        let mut unread = std::mem::take(&mut self.unread);
        unread.extend_from_slice(bytes);
        let mut rest = unread.as_slice();
        if !self.has_begun && rest.len() >= STREAM_HEAD {
            (rest, self.has_begun) = (&rest[STREAM_HEAD..], true);
        }
        while self.has_begun
            && let Some((&[a, b, c, d, e, f, ..], body)) = rest.split_first_chunk::<COMMAND_HEAD>()
            && let Some((body, after)) =
                body.split_at_checked(u32::from_le_bytes([a, b, c, d]) as usize)
        {
            self.note(u16::from_le_bytes([e, f]), body);
            rest = after;
        }
        unread.drain(..unread.len() - rest.len());
        self.unread = unread;
    }

    fn note(&mut self, command: u16, body: &[u8]) {
        self.created += u64::from(command == MKFILE);
        self.linked += u64::from(command == LINK);
        self.unlinked += u64::from(command == UNLINK);
        let mut is_acl = false;
        for (attribute, value) in attributes(body) {
            let number = value.first_chunk().copied().map(u32::from_le_bytes);
            match (command, attribute) {
                (_, PATH | PATH_TO) | (LINK, PATH_LINK) if value.len() > PATH_BYTES => {
                    self.has_long_path = true;
                }
                (WRITE, PATH) if self.last_written != value => {
                    self.written += 1;
                    value.clone_into(&mut self.last_written);
                    self.written_until = None;
                }
                (WRITE, FILE_OFFSET) => {
                    let offset = value.first_chunk().copied().map(u64::from_le_bytes);
                    self.scattered +=
                        u64::from(self.written_until.is_some() && self.written_until != offset);
                    self.written_until = offset;
                }
                (WRITE, DATA) => {
                    self.written_until =
                        self.written_until.map(|it| it.saturating_add(value.len() as u64));
                }
                (SYMLINK, PATH_LINK) => {
                    self.has_outward_link |=
                        value.starts_with(b"/") || value.windows(2).any(|it| it == b"..");
                }
                (_, UID) => self.owners.users.extend(number),
                (_, GID) => self.owners.groups.extend(number),
                (SET_XATTR, XATTR_NAME) => is_acl = value.starts_with(b"system.posix_acl_"),
                (SET_XATTR, XATTR_DATA) if is_acl => self.note_acl(value),
                _ => {}
            }
        }
    }

    /// After its version, an ACL has a tag, the permissions and a number for each entry.
    fn note_acl(&mut self, acl: &[u8]) {
        for &[a, b, _, _, c, d, e, f] in acl.get(4..).unwrap_or_default().as_chunks().0 {
            let number = u32::from_le_bytes([c, d, e, f]);
            match u16::from_le_bytes([a, b]) {
                ACL_USER => self.owners.users.extend([number]),
                ACL_GROUP => self.owners.groups.extend([number]),
                _ => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    fn command(number: u16, attributes: &[(u16, &[u8])]) -> Vec<u8> {
        let body = Vec::from_iter(attributes.iter().flat_map(|(kind, value)| {
            [&kind.to_le_bytes(), &(value.len() as u16).to_le_bytes(), *value].concat()
        }));
        [&(body.len() as u32).to_le_bytes()[..], &number.to_le_bytes(), &[0; 4], &body].concat()
    }

    #[test]
    fn only_a_jump_within_one_file_is_a_scattered_write() {
        let write = |path: &str, offset: u64| {
            let offset = offset.to_le_bytes();
            command(WRITE, &[(PATH, path.as_bytes()), (FILE_OFFSET, &offset), (DATA, &[0; 10])])
        };
        let mut changes = Changes::default();
        changes.read(&[0; STREAM_HEAD]);
        changes.read(&[write("upload", 0), write("upload", 10), write("log", 500)].concat());
        assert_eq!(changes.scattered, 0);
        changes
            .read(&[write("db", 0), write("db", 80), write("db", 90), write("db", 200)].concat());
        assert_eq!(changes.scattered, 2);
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn changes_do_not_depend_on_how_the_stream_is_cut(size in 1..200usize) {
            let acl = [2, 0, 0, 0, 8, 0, 7, 0, 33, 0, 0, 0];
            let stream = [
                vec![0; STREAM_HEAD],
                command(UNLINK, &[(PATH, b"gone")]),
                command(WRITE, &[(PATH, b"old")]),
                command(WRITE, &[(PATH, b"old")]),
                command(19, &[(PATH, b"old"), (UID, &7u64.to_le_bytes())]),
                command(SET_XATTR, &[(XATTR_NAME, b"system.posix_acl_access"), (XATTR_DATA, &acl)]),
                command(SYMLINK, &[(PATH_LINK, b"/data")]),
            ];
            let mut changes = Changes::default();
            stream.concat().chunks(size).for_each(|it| changes.read(it));
            prop_assert_eq!((changes.touched(), changes.has_outward_link), (2, true));
            prop_assert_eq!(changes.owners, Numbers { users: [7].into(), groups: [33].into() });
        }

        #[test]
        fn no_command_panics(number in 0..24u16, body in vec(0..20u8, 0..60)) {
            let mut changes = Changes::default();
            changes.note(number, &body);
            changes.read(&body);
            prop_assert!(changes.unread.len() <= body.len());
        }
    }
}
