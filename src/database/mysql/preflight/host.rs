//! Checks what the agent needs on its own host: to kill the server, to start it fenced, and to save
//! a fork.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use super::Findings;
use super::server::Server;
use crate::engine::EngineError;
use crate::mysql::process::Process;
use crate::mysql::{Mysql, Start, tables};
use crate::tool;

pub(super) async fn check(engine: &Mysql, server: &mut Server, findings: &mut Findings) {
    check_start(&engine.settings.start, findings).await;
    let data_dir = engine.settings.data_dir.as_deref();
    let data_dir = data_dir.unwrap_or_else(|| Path::new(&server.snapshot.data_dir));
    if let Some(tables) = tables::uncloned(data_dir) {
        let text =
            format!("a clone would empty tables of MyISAM or another engine than InnoDB: {tables}");
        findings.warning(
            text,
            "run ALTER TABLE … ENGINE = InnoDB. Until then, no agent clones unasked",
        );
    }
    let process = match Process::find(Some(data_dir)) {
        Ok(Some(process)) if rustix::process::test_kill_process(process.pid).is_ok() => process,
        _ => {
            let text = format!("the agent cannot kill a mysqld that uses {}", data_dir.display());
            return findings.error(text, "set `data_dir`, and run as root on the server's host");
        }
    };
    findings.passed("the agent can kill this server if it hangs");
    match starts_fenced(&process, server).await {
        Ok(true) => findings.passed("this server starts read-only"),
        Ok(false) => findings.error(
            "this server would accept writes after a restart",
            "write super_read_only = ON in its option file, and run RESET PERSIST IF EXISTS for \
             read_only and super_read_only",
        ),
        Err(error) => findings.warning(
            format!("cannot tell whether this server starts read-only: {error}"),
            "make sure that its option file has super_read_only = ON",
        ),
    }
    let mysqlbinlog = engine.mysqlbinlog_beside(Some(&process));
    match tool::output(tool::command(mysqlbinlog).args(["--no-defaults", "--version"])).await {
        Ok(_) => findings.passed("mysqlbinlog can save lost transactions"),
        Err(error) => findings.warning(
            format!("lost transactions cannot be saved: {error}"),
            "install mysqlbinlog, or set `mysqlbinlog` to its path",
        ),
    }
    if let Some(tls) = &engine.settings.login.tls
        && let Some((_, key)) = &tls.client
        && let (Ok(key_file), Ok(user)) = (fs::metadata(key), fs::metadata(process.file("")))
        && user.uid() != 0
        && key_file.uid() != user.uid()
        && key_file.mode() & if key_file.gid() == user.gid() { 0o040 } else { 0o004 } == 0
    {
        let text = format!("mysqld cannot read {}, which it needs as a replica", key.display());
        findings.warning(text, "let the group of mysqld read it");
    }
}

async fn check_start(start: &Start, findings: &mut Findings) {
    let advice = "set `unit` or `start`, so that the agent can start this server";
    match start {
        Start::Unit(unit) => {
            if let Err(error) =
                tool::output(tool::command("systemctl").args(["cat", "--", unit])).await
            {
                findings.error(format!("cannot find the unit {unit}: {error}"), advice);
            }
        }
        Start::Command(words) => {
            if !words.first().is_some_and(|program| Path::new(program).is_file()) {
                findings.error("the program in `start` does not exist", advice);
            }
        }
    }
}

/// Works out `super_read_only` after a restart. The running server no longer knows what its option
/// files say once `activate` has changed the variable.
async fn starts_fenced(process: &Process, server: &mut Server) -> Result<bool, EngineError> {
    let failed = |error: std::io::Error| EngineError(error.to_string());
    let line = fs::read(process.file("cmdline")).map_err(failed)?;
    let line = String::from_utf8_lossy(&line);
    let arguments: Vec<&str> = line.split('\0').skip(1).collect();
    let names_files = |it: &&&str| it.starts_with("--defaults-") || **it == "--no-defaults";
    let mut command = tool::command(fs::read_link(process.file("exe")).map_err(failed)?);
    command.args(arguments.iter().filter(names_files)).arg("--print-defaults");
    // The server's program gets no more rights than the server has.
    let user = fs::metadata(process.file("")).map_err(failed)?;
    let from_files = tool::output(command.uid(user.uid()).gid(user.gid())).await?;
    let query = "SELECT VARIABLE_NAME AS Variable_name, VARIABLE_VALUE AS Value \
         FROM performance_schema.persisted_variables";
    let persisted = server.session.variables(query).await?;
    let is_off = |name| persisted.has(name) && !persisted.is_on(name);
    Ok(!is_off("read_only")
        && !is_off("super_read_only")
        && (persisted.is_on("super_read_only")
            || turns_on(from_files.split_whitespace().chain(arguments))))
}

/// Returns whether the last of `options` that sets `super_read_only` turns it on.
fn turns_on<'a>(options: impl Iterator<Item = &'a str>) -> bool {
    options.fold(false, |is_on, option| {
        let option = option.to_ascii_lowercase().replace('_', "-").replace("--loose-", "--");
        match option.split_once('=').unwrap_or((&option, "on")) {
            ("--super-read-only" | "--enable-super-read-only", value) => {
                matches!(value, "on" | "1" | "true")
            }
            ("--skip-super-read-only" | "--disable-super-read-only", _) => false,
            _ => is_on,
        }
    })
}

#[cfg(test)]
mod tests {
    use super::turns_on;

    #[test]
    fn last_option_decides() {
        assert!(turns_on("--port=1 --super_read_only=ON".split(' ')));
        assert!(turns_on("--super-read-only=0 --loose-super-read-only".split(' ')));
        assert!(!turns_on("--super_read_only=ON --skip-super-read-only".split(' ')));
        assert!(!turns_on("--read_only=ON".split(' ')));
    }
}
