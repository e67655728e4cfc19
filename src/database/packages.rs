//! The package manager as a second operator of a server. It stops the server, and replaces its files one by one.

use std::fs::File;
use std::path::Path;
use std::time::Duration;

use rustix::process::{Flock, FlockType, fcntl_getlk};

use crate::tool;

/// dpkg locks it while it runs.
const LOCK: &str = "/var/lib/dpkg/lock";
const POLL: Duration = Duration::from_millis(200);

fn is_dpkg_running() -> bool {
    File::open(LOCK).is_ok_and(|file| {
        matches!(fcntl_getlk(file, &Flock::from(FlockType::WriteLock)), Ok(Some(_)))
    })
}

async fn dpkg_query(words: &[&str]) -> Option<String> {
    tool::output(tool::command("dpkg-query").args(words)).await.ok()
}

/// Returns the package of a program, if dpkg is in the middle of that package.
pub(crate) async fn being_replaced(program: &Path) -> Option<String> {
    if !is_dpkg_running() {
        return None;
    }
    let owners = dpkg_query(&["--search", "--", &program.to_string_lossy()]).await?;
    let (package, _) = owners.lines().next_back()?.split_once(": ")?;
    // `unpacked` has all new files, and can last while other packages have their turn.
    let status = dpkg_query(&["--show", "--showformat=${db:Status-Status}", "--", package]).await?;
    status.starts_with("half-").then(|| package.to_owned())
}

/// Waits until the program's files belong to one version. A server that started in between would run the old program
/// beside the new libraries.
pub(crate) async fn await_installed(program: &Path) {
    let Some(package) = being_replaced(program).await else { return };
    tracing::info!("the server starts when dpkg has replaced {package}");
    while being_replaced(program).await.is_some() {
        tokio::time::sleep(POLL).await;
    }
}

/// Returns whether a process's program has been replaced, and its package has been installed in whole.
pub(crate) fn runs_replaced_program(pid: i32) -> bool {
    let program = std::fs::read_link(format!("/proc/{pid}/exe")).unwrap_or_default();
    let former = program.to_str().and_then(|it| it.strip_suffix(" (deleted)"));
    former.is_some_and(|it| Path::new(it).is_file()) && !is_dpkg_running()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn program_counts_as_replaced_once_another_has_its_name() {
        let dir = tempfile::tempdir().unwrap();
        let program = dir.path().join("sleep");
        // Another test's child could inherit a file that this process writes, which would keep it from running.
        let install = || std::process::Command::new("cp").arg("/bin/sleep").arg(&program).status();
        install().unwrap();
        let mut server = std::process::Command::new(&program).arg("60").spawn().unwrap();
        let pid = server.id().cast_signed();
        let at_first = runs_replaced_program(pid);
        std::fs::remove_file(&program).unwrap();
        let without_program = runs_replaced_program(pid);
        install().unwrap();
        let at_last = runs_replaced_program(pid) || is_dpkg_running();
        server.kill().and_then(|()| server.wait()).unwrap();
        assert_eq!([at_first, without_program, at_last], [false, false, true]);
    }
}
