//! The text of `biplane files`.

use biplane_model::{FileSet, SetKind};

use super::stores::Answered;
use crate::output::render::{printable, wrapped};

pub(super) fn line(Answered { store, plane, answer }: &Answered) -> String {
    printable(&format!("{store} on {plane}: {}", answer.text))
}

fn names(set: &FileSet) -> String {
    let mut text = format!("    in {}\n", printable(&set.directory));
    text.extend(set.files.iter().map(|it| format!("      {}\n", printable(it))));
    let more = set.count.unwrap_or(0).saturating_sub(set.files.len() as u64);
    if more > 0 {
        text += &format!("      and {more} more\n");
    }
    text
}

fn description(set: &FileSet) -> String {
    match (set.kind, set.count) {
        (SetKind::Diverged, Some(count)) => {
            format!("diverged: {count} file(s) that only this host had")
        }
        (SetKind::Diverged, None) => "diverged".to_owned(),
        (SetKind::Original, _) => "from before the move into the volume".to_owned(),
        (SetKind::Past, Some(count)) if set.files.is_empty() && count > 0 => {
            format!("past: just before {count} files changed or went")
        }
        (SetKind::Past, Some(count)) => format!("past: {count} file(s) have since changed or gone"),
        (SetKind::Past, None) => "past".to_owned(),
        (SetKind::Newest, _) => "the standby's newest copy".to_owned(),
        (SetKind::Volume, _) => "the volume, which is no longer used".to_owned(),
    }
}

pub(super) fn list(answers: &[Answered], target: &str) -> String {
    let mut text = String::new();
    for Answered { store, plane, answer } in answers {
        text += &format!(
            "{store} on {plane}{}\n",
            if answer.sets.is_empty() { ": no sets" } else { "" }
        );
        for set in &answer.sets {
            text += &format!("  {}  {}\n", printable(&set.id), description(set));
            if !set.files.is_empty() {
                text += &names(set);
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

pub(super) fn results(answers: &[Answered], target: &str) -> String {
    let mut text = String::new();
    for answered in answers {
        text += &wrapped(&line(answered), "  ");
        for set in &answered.answer.sets {
            let (id, count) = (printable(&set.id), set.count.unwrap_or(0));
            text += &wrapped(
                &format!(
                    "{count} file(s) of {id} are left out, because they would replace or act on a file that exists:"
                ),
                "  ",
            );
            text += &names(set);
            let (purpose, command) = match set.kind {
                SetKind::Past => ("to put all files back as they were", "roll-back"),
                _ => ("copy those that you want by hand, and then delete the set", "discard"),
            };
            text += &format!("{purpose}:\n  biplane files {command} {target} {id}\n");
        }
    }
    text
}
