//! The text of `biplane files`.

use biplane_model::{FileSet, FilesAction, SetKind};

use super::stores::Answered;
use crate::output::render::{printable, wrapped};

/// The number of names that a restore shows of the files that it leaves out.
const LEFT_SHOWN: usize = 10;

pub(super) fn line(Answered { store, plane, answer }: &Answered) -> String {
    printable(&format!("{store} on {plane}: {}", answer.text))
}

fn names(set: &FileSet, limit: usize) -> String {
    let shown = &set.files[..set.files.len().min(limit)];
    let mut text = String::from_iter(shown.iter().map(|it| format!("    {}\n", printable(it))));
    let more = set.count.unwrap_or(0).saturating_sub(shown.len() as u64);
    if more > 0 {
        text += &format!("    and {more} more\n");
    }
    text + &format!("  root can read this set on its host in\n  {}\n", printable(&set.directory))
}

/// The count of a set that `is_named` is that of its differences from the present.
fn description(set: &FileSet, is_named: bool) -> String {
    match (set.kind, set.count) {
        (SetKind::Diverged, Some(count)) if let Some(until) = set.kept_until => {
            let day = until.to_string();
            format!("diverged: {count} unconfirmed file(s), kept until {}", &day[..10])
        }
        (SetKind::Diverged, Some(count)) => {
            format!("diverged: {count} file(s) that only this host had")
        }
        (SetKind::Diverged, None) => "diverged".to_owned(),
        (SetKind::Original, _) => "from before the move into the volume".to_owned(),
        (SetKind::Past, Some(0)) if !is_named => "past: just before a roll-back".to_owned(),
        (SetKind::Past, Some(count)) if !is_named => {
            format!("past: just before {count} files changed or went")
        }
        (SetKind::Past, Some(count)) => format!("past: {count} file(s) have since changed or gone"),
        (SetKind::Past, None) => "past".to_owned(),
        (SetKind::Newest, _) => "the standby's newest copy".to_owned(),
        (SetKind::Volume, _) => "the volume, which is no longer used".to_owned(),
    }
}

pub(super) fn list(answers: &[Answered], target: &str, is_named: bool) -> String {
    let mut text = String::new();
    for Answered { store, plane, answer } in answers {
        text += &format!(
            "{store} on {plane}{}\n",
            if answer.sets.is_empty() { ": no sets" } else { "" }
        );
        for set in &answer.sets {
            text += &format!("  {}  {}\n", printable(&set.id), description(set, is_named));
            if is_named || !set.files.is_empty() {
                text += &names(set, usize::MAX);
            }
        }
    }
    let has = |kinds: &[SetKind]| {
        answers.iter().flat_map(|it| &it.answer.sets).any(|it| kinds.contains(&it.kind))
    };
    let advice = [
        (
            has(&[SetKind::Diverged, SetKind::Past]),
            "to add a set's files that the active plane lacks",
            "restore",
        ),
        (has(&[SetKind::Past]), "to put all files back as they were", "roll-back"),
        (
            has(&[SetKind::Diverged, SetKind::Original, SetKind::Volume]),
            "to delete a set for good",
            "discard",
        ),
    ];
    for (_, purpose, command) in advice.into_iter().filter(|(applies, ..)| *applies) {
        text += &format!("{purpose}:\n  biplane files {command} {target} SET\n");
    }
    text
}

pub(super) fn results(answers: &[Answered], target: &str, action: FilesAction) -> String {
    let mut text = String::new();
    for answered in answers {
        // These change the active plane, and not the host that has the set.
        let changes_active = matches!(action, FilesAction::Restore | FilesAction::RollBack);
        let line = if changes_active { printable(&answered.answer.text) } else { line(answered) };
        text += &wrapped(&line, "  ");
        for set in &answered.answer.sets {
            let (id, count, plane) = (printable(&set.id), set.count.unwrap_or(0), &answered.plane);
            let left = format!(
                "{count} file(s) of the set {id} on {plane} are left out, because they would replace or act on a file that exists:"
            );
            text += &(wrapped(&left, "  ") + &names(set, LEFT_SHOWN));
            let advice = "Never copy a database's file or journal over a live one: that damages it. Copy its whole directory from the set to \
                          another place, open it there, and take out the rows that you need. Other files you can copy by hand.";
            text += &wrapped(advice, "");
            let (purpose, command) = match set.kind {
                SetKind::Past => ("to put all files back as they were", "roll-back"),
                _ => ("to delete the set afterwards, which ends its alarm", "discard"),
            };
            text += &format!("{purpose}:\n  biplane files {command} {target} {id}\n");
        }
    }
    text
}
