//! A target that is a file read by a program on this host. A write renders and checks the file,
//! renames it into place, reloads the program and verifies the result.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use biplane_kernel::driver::{Failure, Observed, Wanted};
use biplane_net::names::Names;
use rustix::fs::{Access, access};
use tokio::task::block_in_place;
use tokio::time::{Instant, sleep};

use super::command::{self, FinishedProgram};
use super::disk::{self, Candidate};
use super::haproxy::Map;
use super::interface::{Reply, Target};
use super::limits;
use super::settings::FileSettings;
use super::template::{Scope, Template};
use crate::interface::io_failure;

/// A file target. It has no write precondition of its own.
#[derive(Debug)]
pub(super) struct FileTarget {
    pub(super) settings: FileSettings,
    /// A marker file that exists from the start of a write until the program has loaded the new
    /// file. It causes a failed reload to be retried, even after the driver restarts.
    pub(super) pending: PathBuf,
    pub(super) names: Names,
    pub(super) timeout: Duration,
}

impl FileTarget {
    fn scope<'a>(&'a self, wanted: &'a Wanted) -> Scope<'a> {
        Scope::new(wanted, self.settings.plane.as_ref(), &self.settings.file)
    }

    fn render(&self, wanted: &Wanted) -> Result<String, Failure> {
        let path = self.settings.template.display();
        let text = Template::read(&self.settings.template)?.render(&self.scope(wanted))?;
        if text.trim().is_empty() {
            let plane = &wanted.plane;
            return Err(Failure::Invalid(format!(
                "{path} yields an empty file for plane {plane}, and a driver writes none"
            )));
        }
        Ok(text)
    }

    fn map(&self) -> Option<Map<'_>> {
        let Self { settings, names, timeout, .. } = self;
        Some(Map {
            socket: settings.haproxy.as_ref()?,
            file: &settings.file,
            names,
            timeout: *timeout,
        })
    }

    /// Returns whether the `check` command reads the new file under its temporary name.
    fn checks_candidate(&self) -> bool {
        self.settings.check.iter().any(|word| word.uses("candidate"))
    }

    async fn validate(&self, wanted: &Wanted, candidate: &Path) -> Result<(), Failure> {
        let mut scope = self.scope(wanted);
        scope.candidate = candidate;
        match run(&self.settings.check, &scope).await? {
            Some(ended) if !ended.status.success() => {
                Err(Failure::Invalid(format!("`check` rejects the file: {}", ended.summary())))
            }
            _ => Ok(()),
        }
    }

    /// Runs the `verify` command. Returns the reason if it does not confirm the route.
    async fn verify_failure(&self, wanted: &Wanted) -> Result<Option<String>, Failure> {
        let scope = self.scope(wanted);
        let Some(ended) = run(&self.settings.verify, &scope).await? else { return Ok(None) };
        let expected = self.settings.expect.as_ref().map(|it| it.render(&scope)).transpose()?;
        Ok(match expected {
            _ if !ended.status.success() => Some(ended.summary()),
            Some(text) if !has_words(&ended.output, &text) => {
                Some(format!("it does not print `{text}`: {}", ended.summary()))
            }
            _ => None,
        })
    }

    async fn install(&self, wanted: &Wanted, text: &str) -> Result<(), Failure> {
        let file = &self.settings.file;
        let candidate = Candidate::write(file, "new", text.as_bytes())?;
        if self.settings.check.is_empty() || self.checks_candidate() {
            self.validate(wanted, candidate.draft.path()).await?;
            return candidate.install();
        }
        let mut undo = Undo { file, old: Some(disk::read(file, usize::MAX >> 1)?) };
        candidate.install()?;
        self.validate(wanted, file).await?;
        undo.old = None;
        Ok(())
    }

    async fn write(&self, wanted: &Wanted) -> Result<(), Failure> {
        // Give up before the call times out, so that the error includes the reason.
        let give_up = Instant::now() + self.timeout * 3 / 4;
        let text = self.render(wanted)?;
        let noted = |error| io_failure(format_args!("write {}", self.pending.display()), &error);
        block_in_place(|| fs::write(&self.pending, "")).map_err(noted)?;
        self.install(wanted, &text).await?;
        if let Some(map) = self.map() {
            map.load(&text).await?;
        }
        let reloaded = run(&self.settings.reload, &self.scope(wanted)).await?;
        if let Some(ended) = reloaded.filter(|ended| !ended.status.success()) {
            return Err(Failure::Unknown(format!("`reload` failed: {}", ended.summary())));
        }
        while let Some(why) = self.verify_failure(wanted).await? {
            if Instant::now() >= give_up {
                return Err(Failure::Unknown(format!("`verify` fails after the reload: {why}")));
            }
            sleep(limits::VERIFY_EVERY).await;
        }
        block_in_place(|| fs::remove_file(&self.pending)).map_err(noted)
    }
}

impl Target for FileTarget {
    fn observe<'a>(&'a self, wanted: &'a Wanted) -> Reply<'a, Observed> {
        Box::pin(async {
            let text = self.render(wanted)?;
            let found = disk::read(&self.settings.file, limits::RENDERED_BYTES)?;
            let mut matches = found.as_deref() == Some(text.as_bytes()) && !self.pending.exists();
            // Query HAProxy only if the file matches. A file that differs must be written even
            // while HAProxy is down, so that HAProxy starts with the current route.
            if let Some(map) = self.map().filter(|_| matches) {
                matches = map.holds(&text).await?;
            }
            let matches = matches && self.verify_failure(wanted).await?.is_none();
            Ok(Observed { matches, ..Observed::default() })
        })
    }

    fn apply<'a>(&'a self, wanted: &'a Wanted, _: &'a Observed) -> Reply<'a, ()> {
        Box::pin(self.write(wanted))
    }

    fn check<'a>(&'a self, wanted: &'a Wanted) -> Reply<'a, ()> {
        Box::pin(async {
            let mut texts = Vec::new();
            for plane in wanted.weights.keys() {
                let switched = wanted.switched_to(plane);
                let text = self.render(&switched)?;
                let candidate = Candidate::trial(&self.settings.file, text.as_bytes())?;
                if self.checks_candidate() {
                    self.validate(&switched, candidate.draft.path()).await?;
                }
                texts.push(text);
            }
            if !self.checks_candidate() && self.settings.file.exists() {
                self.validate(wanted, &self.settings.file).await?;
            }
            if let Some(program) = self.settings.reload.first() {
                let program = program.render(&self.scope(wanted))?;
                access(&program, Access::EXEC_OK)
                    .map_err(|error| Failure::Denied(format!("cannot run `{program}`: {error}")))?;
            }
            match self.map() {
                Some(map) => map.check(&texts).await,
                None => Ok(()),
            }
        })
    }
}

/// Restores the previous file when the check of a new one fails or is cancelled. The program has
/// not loaded the new one at that point.
struct Undo<'a> {
    file: &'a Path,
    /// The previous content. `Some(None)` if there was no file, `None` if there is nothing to undo.
    old: Option<Option<Vec<u8>>>,
}

impl Drop for Undo<'_> {
    fn drop(&mut self) {
        let undone = match self.old.take() {
            None => return,
            Some(Some(old)) => {
                Candidate::write(self.file, "old", &old).and_then(Candidate::install)
            }
            Some(None) => disk::destination(self.file)
                .and_then(|file| fs::remove_file(file).map_err(|it| io_failure("remove it", &it))),
        };
        if let Err(failure) = undone {
            tracing::error!(file = %self.file.display(), "a rejected file stays in place: {failure}");
        }
    }
}

/// Runs a command, unless it is empty.
async fn run(words: &[Template], scope: &Scope<'_>) -> Result<Option<FinishedProgram>, Failure> {
    if words.is_empty() {
        return Ok(None);
    }
    let words: Result<Vec<String>, Failure> = words.iter().map(|word| word.render(scope)).collect();
    command::run(&words?, b"").await.map(Some)
}

/// Returns whether `text` contains `words` at word boundaries, so that epoch 1.1 does not match
/// 1.10.
fn has_words(text: &str, words: &str) -> bool {
    text.match_indices(words).any(|(at, _)| {
        !text[..at].ends_with(char::is_alphanumeric)
            && !text[at + words.len()..].starts_with(char::is_alphanumeric)
    })
}

#[cfg(test)]
mod tests {
    use super::super::interface::tests::wanted;
    use super::*;

    fn target(dir: &Path, template: &str, check: &[&str], reload: &[&str]) -> FileTarget {
        fs::write(dir.join("template"), template).unwrap();
        let words = |words: &[&str]| words.iter().map(|it| Template::parse(it).unwrap()).collect();
        let settings = FileSettings {
            template: dir.join("template"),
            file: dir.join("file"),
            plane: None,
            check: words(check),
            reload: words(reload),
            verify: Vec::new(),
            expect: None,
            haproxy: None,
        };
        let pending = dir.join("pending");
        let names = Names::of_servers(&[]);
        FileTarget { settings, pending, names, timeout: Duration::from_secs(60) }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn file_rejected_by_check_leaves_previous_file_in_place() {
        for checked in ["{{candidate}}", "{{file}}"] {
            let dir = tempfile::tempdir().unwrap();
            let target =
                target(dir.path(), "\u{feff}{{plane}}\r\n", &["/bin/grep", "east", checked], &[]);
            target.write(&wanted(1, "east", 0)).await.unwrap();
            let ahead = target.check(&wanted(1, "east", 0)).await;
            assert_eq!(ahead.is_err(), checked == "{{candidate}}", "west is checked ahead");
            assert!(matches!(target.write(&wanted(2, "west", 0)).await, Err(Failure::Invalid(_))));
            assert_eq!(fs::read_to_string(dir.path().join("file")).unwrap(), "east\n");
            assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 3, "template, file and pending");
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn file_does_not_match_after_failed_reload() {
        let dir = tempfile::tempdir().unwrap();
        let route = wanted(1, "east", 0);
        for (reload, loaded) in [("/bin/false", false), ("/bin/true", true)] {
            let target = target(dir.path(), "{{plane}}", &[], &[reload]);
            assert_eq!(target.write(&route).await.is_ok(), loaded);
            assert_eq!(target.observe(&route).await.unwrap().matches, loaded);
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn empty_file_is_never_written() {
        let dir = tempfile::tempdir().unwrap();
        let target = target(dir.path(), "{{#exclusive}}x{{/exclusive}}\n", &[], &[]);
        assert!(matches!(target.write(&wanted(1, "east", 0)).await, Err(Failure::Invalid(_))));
        assert!(!dir.path().join("file").exists());
    }

    #[test]
    fn epoch_does_not_match_inside_longer_epoch() {
        assert!(has_words("0000 east 1.1\n", "east 1.1"));
        assert!(!has_words("east 1.10", "east 1.1") && !has_words("northeast 1.1", "east 1.1"));
    }
}
