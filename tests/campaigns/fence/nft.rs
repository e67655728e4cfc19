//! A wrapper around `nft` that can pause its caller before or after a command, or delay the
//! command. It logs when each command completed.

use std::io::{Read as _, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};
use std::thread::sleep;
use std::time::Duration;

use biplane_harness::cluster::write;
use biplane_harness::process::{own_program, signal_to};
use rustix::process::Signal;

use super::parts::now;

/// The kinds of `nft` transaction of a packet-filter fence: create the table, arm a slot before a
/// lease renewal, open the slot when the renewal is granted, and close the fence. A slot tracks one
/// renewal. Arming it starts a timer that expires just before the lease would, and packets pass
/// only while a slot is both armed and open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NftCommand {
    Make,
    Arm,
    Grant,
    Close,
}

impl NftCommand {
    const ALL: [Self; 4] = [Self::Make, Self::Arm, Self::Grant, Self::Close];

    fn of(text: &str) -> Option<Self> {
        let first = text.lines().next()?;
        Some(match () {
            () if first.starts_with("add table") => Self::Make,
            () if first.starts_with("add element") => Self::Grant,
            () if text.contains("add element") => Self::Arm,
            () if first.starts_with("flush") => Self::Close,
            () => return None,
        })
    }

    fn word(self) -> String {
        format!("{self:?}")
    }
}

/// When the wrapper pauses its caller with SIGSTOP, and when it runs the command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    /// Pauses the caller, then runs the command at once.
    Before,
    /// Pauses the caller, and runs the command only after `let_go`.
    Held,
    /// Runs the command, then pauses the caller.
    After,
    /// Does not pause the caller, but runs the command only after `let_go`.
    Hangs,
}

impl Stop {
    const ALL: [Self; 4] = [Self::Before, Self::Held, Self::After, Self::Hangs];
}

/// A completed command: one line of the wrapper's log.
#[derive(Clone, Debug)]
pub(crate) struct NftLogEntry {
    pub(crate) told: NftCommand,
    pub(crate) holder: String,
    /// The way (one group on one plane, by its index in the holder's process) and the slot, if the
    /// command concerns one.
    pub(crate) slot: Option<(usize, usize)>,
    /// The completion time, on the monotonic clock that all processes share.
    pub(crate) at: u64,
}

/// A handle to the wrapper, which is controlled through files in this directory.
#[derive(Clone, Debug)]
pub(crate) struct NftWrapper(pub(crate) PathBuf);

impl NftWrapper {
    /// Writes the wrapper script, and returns the handle and the script's path.
    pub(crate) fn make(dir: &Path) -> Result<(Self, PathBuf), String> {
        let file = dir.join("nft");
        let script =
            format!("#!/bin/sh\nexec {} nft {} \"$@\"\n", own_program().display(), dir.display());
        write(&file, &script)?;
        let mode = std::fs::Permissions::from_mode(0o755);
        std::fs::set_permissions(&file, mode).map_err(|error| error.to_string())?;
        Ok((Self(dir.to_owned()), file))
    }

    /// Makes the wrapper apply `stop` the next time that `holder` issues the command `told` for
    /// `way`.
    pub(crate) fn stop_at(
        &self,
        reported: NftCommand,
        stop: Stop,
        holder: &str,
        way: usize,
    ) -> Result<(), String> {
        let _ = std::fs::remove_file(self.0.join("go"));
        let next = self.0.join("stop-at.next");
        write(&next, &format!("{reported:?} {stop:?} {holder} {way}"))?;
        std::fs::rename(next, self.0.join("stop-at")).map_err(|error| error.to_string())
    }

    /// Lets a delayed command run.
    pub(crate) fn let_go(&self) -> Result<(), String> {
        let _ = std::fs::remove_file(self.0.join("stop-at"));
        write(&self.0.join("go"), "")
    }

    /// Returns all completed commands, in order.
    pub(crate) fn done(&self) -> Vec<NftLogEntry> {
        let text = std::fs::read_to_string(self.0.join("nft.log")).unwrap_or_default();
        let line = |line: &str| {
            let words: Vec<&str> = line.split(' ').collect();
            let [at, reported, holder, way, slot] = words[..] else { return None };
            let reported = NftCommand::ALL.into_iter().find(|known| known.word() == reported)?;
            let slot = way.parse().ok().zip(slot.parse().ok());
            Some(NftLogEntry {
                told: reported,
                holder: holder.to_owned(),
                slot,
                at: at.parse().ok()?,
            })
        };
        text.lines().filter_map(line).collect()
    }

    /// Returns the latest possible start of the newest lease of `way` that the fence had opened by
    /// the time `before`. That is the time at which its slot was armed, which precedes the renewal
    /// request.
    pub(crate) fn newest_lease(&self, holder: &str, way: usize, before: u64) -> Option<u64> {
        let (mut armed, mut newest) = ([None; 8], None);
        for done in
            self.done().into_iter().filter(|done| done.holder == holder && done.at <= before)
        {
            let Some((_, slot)) = done.slot.filter(|(of, _)| *of == way) else { continue };
            match done.told {
                NftCommand::Arm => armed[slot] = Some(done.at),
                NftCommand::Grant => newest = newest.max(armed[slot]),
                NftCommand::Make | NftCommand::Close => {}
            }
        }
        newest
    }
}

/// Returns the holder whose table an `nft` script refers to.
fn holder(text: &str) -> Option<String> {
    let table = text.split_whitespace().find(|word| word.starts_with("biplane-"))?;
    let (name, _run) = table.strip_prefix("biplane-")?.rsplit_once('-')?;
    Some(name.to_owned())
}

/// Returns the ways and slots that an `nft` script refers to.
fn slots(text: &str) -> Vec<(usize, usize)> {
    let named = text.split_whitespace().filter_map(|word| {
        let (way, rest) = word.strip_prefix("way")?.split_once('-')?;
        let (_, slot) = rest.rsplit_once('-')?;
        Some((way.parse().ok()?, slot.parse().ok()?))
    });
    let mut all: Vec<_> = named.collect();
    all.sort_unstable();
    all.dedup();
    all
}

/// The wrapper's entry point.
pub(crate) fn play(dir: &Path, args: &[&str]) -> ExitCode {
    let mut text = String::new();
    if args.contains(&"-f") {
        std::io::stdin().read_to_string(&mut text).expect("its caller gives a text");
    }
    let (reported, holder) = (NftCommand::of(&text), holder(&text).unwrap_or_default());
    let slots = slots(&text);
    let stop = requested_stop(dir, reported, &holder, &slots);
    let caller = std::os::unix::process::parent_id();
    if matches!(stop, Some(Stop::Before | Stop::Held)) {
        signal_to(caller, Signal::STOP);
    }
    if matches!(stop, Some(Stop::Held | Stop::Hangs)) {
        while !std::fs::exists(dir.join("go")).unwrap_or(true) {
            sleep(Duration::from_millis(2));
        }
    }
    let ended = act(args, &text);
    if let Some(reported) = reported.filter(|_| ended) {
        note(dir, reported, &holder, &slots);
    }
    if stop == Some(Stop::After) {
        signal_to(caller, Signal::STOP);
    }
    if ended { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Returns the pause that was requested for this command, if any. A request applies once, except
/// that `Hangs` applies until `let_go`.
fn requested_stop(
    dir: &Path,
    reported: Option<NftCommand>,
    holder: &str,
    slots: &[(usize, usize)],
) -> Option<Stop> {
    let file = dir.join("stop-at");
    let asked = std::fs::read_to_string(&file).ok()?;
    let words: Vec<&str> = asked.split(' ').collect();
    let [at, how, of, way] = words[..] else { return None };
    let is_it = reported.is_some_and(|reported| reported.word() == at) && of == holder;
    let way = way.parse::<usize>().ok()?;
    let is_way = reported == Some(NftCommand::Make) || slots.iter().any(|slot| slot.0 == way);
    let stop = Stop::ALL.into_iter().find(|stop| format!("{stop:?}") == how)?;
    if !is_it || !is_way {
        return None;
    }
    if stop != Stop::Hangs {
        let _ = std::fs::remove_file(&file);
    }
    Some(stop)
}

fn act(args: &[&str], text: &str) -> bool {
    let mut command = Command::new("/usr/sbin/nft");
    let child = command.args(args).stdin(Stdio::piped()).spawn();
    let mut child = child.expect("nft is there");
    let mut input = child.stdin.take().expect("it is piped");
    let _ = input.write_all(text.as_bytes());
    drop(input);
    child.wait().is_ok_and(|status| status.success())
}

fn note(dir: &Path, reported: NftCommand, holder: &str, slots: &[(usize, usize)]) {
    let mut lines = String::new();
    let at = now();
    for (way, slot) in slots {
        lines.push_str(&format!("{at} {reported:?} {holder} {way} {slot}\n"));
    }
    if slots.is_empty() {
        lines.push_str(&format!("{at} {reported:?} {holder} - -\n"));
    }
    let file = std::fs::OpenOptions::new().create(true).append(true).open(dir.join("nft.log"));
    let written = file.and_then(|mut file| file.write_all(lines.as_bytes()));
    written.expect("a disk");
}
