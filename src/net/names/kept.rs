//! Stores the last known addresses on disk, for a process that starts while no name server
//! responds.

use std::fs::File;
use std::io::{self, Read as _};
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use biplane_files::{Draft, SHARED};
use tokio::time::{MissedTickBehavior, interval};

use super::Names;
use super::limits;

/// Names with their addresses.
pub(super) type KnownAddresses = Vec<(String, Vec<IpAddr>)>;

/// The file's name in a data directory.
const FILE: &str = "names";

impl Names {
    /// Loads the addresses that an earlier process stored in `dir`, and then stores new ones there
    /// until the future is dropped. Errors with the file are not fatal.
    pub async fn keep_in(self, dir: PathBuf) {
        let file = dir.join(FILE);
        match read(&file) {
            Ok(known) => self.restore(known),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => {
                let file = file.display();
                tracing::warn!(%file, "the last known addresses of names cannot be read: {error}");
            }
        }
        let mut kept = self.known();
        let mut turn = interval(limits::KEEP_EVERY);
        turn.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            turn.tick().await;
            let known = self.known();
            if known != kept {
                let file = file.clone();
                let text = to_text(&known);
                // A failed write is retried at the next tick, since a full disk may have room
                // again.
                let done = tokio::task::spawn_blocking(move || write(&file, &text)).await;
                if matches!(done, Ok(Ok(()))) {
                    kept = known;
                }
            }
        }
    }
}

/// Formats one line for each name.
fn to_text(known: &KnownAddresses) -> String {
    let line = |(name, addresses): &(String, Vec<IpAddr>)| {
        let addresses: Vec<String> = addresses.iter().map(IpAddr::to_string).collect();
        format!("{name} {}\n", addresses.join(" "))
    };
    known.iter().map(line).collect()
}

fn read(file: &Path) -> io::Result<KnownAddresses> {
    let mut text = String::new();
    File::open(file)?.take(limits::FILE_BYTES).read_to_string(&mut text)?;
    let entry = |line: &str| {
        let mut words = line.split_whitespace();
        let name = words.next()?.to_owned();
        let addresses: Vec<IpAddr> = words.filter_map(|word| word.parse().ok()).collect();
        (!addresses.is_empty()).then_some((name, addresses))
    };
    Ok(text.lines().filter_map(entry).collect())
}

/// Replaces the file atomically.
fn write(file: &Path, text: &str) -> io::Result<()> {
    Draft::create(&file.with_extension("new"), SHARED)?.replace(file, text.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_round_trips_and_damaged_lines_are_skipped() {
        let dir = tempfile::tempdir().expect("a directory");
        let file = dir.path().join(FILE);
        let address = |text: &str| text.parse::<IpAddr>().expect("an address");
        let known = vec![
            ("a.test".to_owned(), vec![address("192.0.2.1"), address("2001:db8::1")]),
            ("b.test".to_owned(), vec![address("192.0.2.2")]),
        ];
        write(&file, &to_text(&known)).expect("room");
        assert_eq!(read(&file).expect("a file"), known);
        write(&file, &format!("c.test\nd.test 1.2.3\n{}", to_text(&known))).expect("room");
        assert_eq!(read(&file).expect("a file"), known);
        assert_eq!(std::fs::read_dir(dir.path()).expect("a directory").count(), 1);
    }
}
