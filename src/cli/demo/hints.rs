//! Example commands that the demo prints for the user to copy.

use std::path::Path;

use super::load::NAME;
use super::ports::{Block, PLANES};
use super::story::GROUP;

/// Returns shell commands to run in order. Each works unchanged.
pub(super) fn lines(block: &Block, client: &Path) -> Vec<String> {
    let mut lines = exports(client);
    lines.push(format!("dig @{} -p {} {NAME} +short", block.dns(0).ip(), block.dns(0).port()));
    lines.push(format!("curl -i http://{}/", block.gateway()));
    lines.push("biplane status".to_owned());
    lines.push(format!("biplane switch {GROUP} --to {}", PLANES[1]));
    lines.push("biplane explain last".to_owned());
    lines
}

/// Returns the commands that let `biplane` in a shell reach the demo's cluster.
pub(super) fn exports(client: &Path) -> Vec<String> {
    let dir = format!("export BIPLANE_DIR={}", quoted(&client.display().to_string()));
    path_line().into_iter().chain([dir]).collect()
}

/// Returns a command that puts this binary first on `PATH`, or `None` if `biplane` already resolves
/// to it.
fn path_line() -> Option<String> {
    let program = std::env::current_exe().ok()?;
    let found = std::env::split_paths(&std::env::var_os("PATH")?)
        .map(|dir| dir.join("biplane"))
        .find(|path| path.is_file());
    if found.and_then(|path| path.canonicalize().ok()) == program.canonicalize().ok() {
        return None;
    }
    let dir = program.parent()?.display().to_string();
    Some(format!("export PATH={}:\"$PATH\"", quoted(&dir)))
}

/// Quotes a word for a POSIX shell.
pub(super) fn quoted(word: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "/._-".contains(c);
    if !word.is_empty() && word.chars().all(plain) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', "'\\''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_words_pass_through_the_shell_unchanged() {
        for word in ["/tmp/a", "/tmp/with blank", "it's", "$HOME", ""] {
            let output = std::process::Command::new("sh")
                .args(["-c", &format!("printf %s {}", quoted(word))])
                .output()
                .unwrap();
            assert_eq!(String::from_utf8(output.stdout).unwrap(), word);
        }
    }

    #[test]
    fn suggested_switch_targets_the_standby_plane() {
        let lines = lines(&Block::claim().unwrap(), Path::new("/tmp/demo"));
        assert!(lines.contains(&"biplane switch shop --to west".to_owned()), "{lines:?}");
        assert!(lines.contains(&"export BIPLANE_DIR=/tmp/demo".to_owned()), "{lines:?}");
    }
}
