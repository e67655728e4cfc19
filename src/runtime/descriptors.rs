//! Raises the limit on open file descriptors. systemd starts a service with a soft limit of 1,024,
//! and a much higher hard limit.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Raises the soft limit to `needed`, or as far as the hard limit allows, and warns if that is too
/// low. `who` names the process in the warning.
pub(super) fn raise_limit(who: &str, needed: u64) {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let wanted = maximum.map_or(needed, |maximum| maximum.min(needed));
    if current.is_none_or(|current| current >= wanted) {
        return warn_if_too_low((who, needed), current);
    }
    let raised = Rlimit { current: Some(wanted), maximum };
    match setrlimit(Resource::Nofile, raised) {
        Ok(()) => warn_if_too_low((who, needed), Some(wanted)),
        Err(error) => {
            tracing::warn!(%error, "{who} cannot raise its limit of open files");
            warn_if_too_low((who, needed), current);
        }
    }
}

fn warn_if_too_low((who, needed): (&str, u64), may_have: Option<u64>) {
    if let Some(few) = may_have.filter(|may_have| *may_have < needed) {
        tracing::warn!(
            "{who} may open {few} files, but with many connections it may need {needed}: set LimitNOFILE={needed} in its unit, or `ulimit -n`"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::DESCRIPTORS;

    /// Runs in a child process, because the limit applies to the whole process.
    #[test]
    fn descriptor_limit_is_raised_as_far_as_allowed() {
        const CHILD: &str = "BIPLANE_TEST_DESCRIPTORS";
        if std::env::var_os(CHILD).is_some() {
            let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
            setrlimit(Resource::Nofile, Rlimit { current: Some(64), maximum }).unwrap();
            raise_limit("this controller", DESCRIPTORS);
            let most = maximum.map_or(DESCRIPTORS, |maximum| maximum.min(DESCRIPTORS));
            assert_eq!(getrlimit(Resource::Nofile).current, Some(most));
            return;
        }
        let name = std::thread::current().name().unwrap().to_owned();
        let status = std::process::Command::new(std::env::current_exe().unwrap())
            .args(["--exact", &name])
            .env(CHILD, "1")
            .stdout(std::process::Stdio::null())
            .stderr(std::process::Stdio::null())
            .status()
            .unwrap();
        assert!(status.success());
    }
}
