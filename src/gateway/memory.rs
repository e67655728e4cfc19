//! Finds out how much memory this process may use.

use std::fs;
use std::path::{Path, PathBuf};

use rustix::process::{Resource, getrlimit};

use super::limits;

/// The memory that a gateway has for its clients.
#[derive(Clone, Debug)]
pub struct MemoryLimit {
    /// In bytes.
    pub(super) budget: usize,
    /// The `memory.stat` of a cgroup in which the buffers of sockets count towards a limit.
    statistics: Option<PathBuf>,
}

fn number_in(file: &Path) -> Option<u64> {
    fs::read_to_string(file).ok()?.trim().parse().ok()
}

/// Returns the number after `name` in a file with one figure on each line.
fn figure_in(file: &Path, name: &str) -> Option<u64> {
    let text = fs::read_to_string(file).ok()?;
    text.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().next()?.parse().ok())
}

/// Returns the lowest limit in these files of a cgroup and of those above it.
fn lowest(cgroup: &Path, files: &[&str]) -> Option<u64> {
    let files = cgroup.ancestors().flat_map(|dir| files.iter().map(|name| dir.join(name)));
    files.filter_map(|file| number_in(&file)).min()
}

impl MemoryLimit {
    pub(super) const fn of_bytes(budget: usize) -> Self {
        Self { budget, statistics: None }
    }

    pub(super) fn of_process() -> Self {
        let own = [Resource::Data, Resource::As].into_iter().filter_map(|it| getrlimit(it).current);
        Self::below(Path::new("/"), own.min())
    }

    fn below(root: &Path, own_limit: Option<u64>) -> Self {
        let cgroups = fs::read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
        let cgroup = |controller: &str| {
            let path = cgroups.lines().find_map(|it| it.split_once(&format!(":{controller}:/")));
            root.join("sys/fs/cgroup").join(controller).join(path.unwrap_or_default().1)
        };
        let unified = lowest(&cgroup(""), &["memory.max", "memory.high"]);
        let separate = lowest(&cgroup("memory"), &["memory.limit_in_bytes"]);
        // The other half is for what the estimates miss, and for the allocator's free pages.
        let half = |cap: u64| cap.saturating_sub(limits::MEMORY_AT_REST).max(cap / 2) / 2;
        let of_cgroup = [unified, separate].into_iter().flatten().map(half);
        // A limit of the process counts addresses, so also the parts of pages that were never used.
        let of_process = own_limit.map(|cap| half(cap) / 2);
        // The application often runs on the same host.
        let of_host = figure_in(&root.join("proc/meminfo"), "MemTotal:").map(|kib| kib * 1024 / 4);
        let budget = of_cgroup.chain(of_process).chain(of_host).min();
        let budget = budget.and_then(|it| usize::try_from(it).ok());
        let statistics = unified.map(|_| cgroup("").join("memory.stat"));
        Self { statistics, ..Self::of_bytes(budget.unwrap_or(limits::MEMORY_IF_UNKNOWN)) }
    }

    pub(super) const fn counts_sockets(&self) -> bool {
        self.statistics.is_some()
    }

    /// Returns the bytes in the buffers of sockets, if they count.
    pub(super) fn in_sockets(&self) -> Option<usize> {
        figure_in(self.statistics.as_ref()?, "sock ")?.try_into().ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    fn limit(files: &[(&str, &str)], own_limit: Option<u64>) -> (usize, Option<usize>) {
        let root = tempfile::tempdir().unwrap();
        for (name, text) in [("proc/meminfo", "MemTotal:  4194304 kB\n")].iter().chain(files) {
            let file = root.path().join(name);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, text).unwrap();
        }
        let limit = MemoryLimit::below(root.path(), own_limit);
        (limit.budget >> 20, limit.in_sockets())
    }

    #[test]
    fn budget_follows_the_lowest_limit() {
        assert_eq!(limit(&[], None), (1024, None));
        assert_eq!(limit(&[], Some(512 * MIB)), (120, None));
        let unified = [
            ("proc/self/cgroup", "0::/system.slice/gateway.service\n"),
            ("sys/fs/cgroup/system.slice/memory.high", "268435456\n"),
            ("sys/fs/cgroup/system.slice/gateway.service/memory.max", "max\n"),
            ("sys/fs/cgroup/system.slice/gateway.service/memory.stat", "anon 1\nsock 8192\n"),
        ];
        assert_eq!(limit(&unified, Some(512 * MIB)), (112, Some(8192)));
        // A container sees its own cgroup at the top.
        let separate = [
            ("proc/self/cgroup", "4:memory:/docker/1f\n0::/\n"),
            ("sys/fs/cgroup/memory/memory.limit_in_bytes", "134217728\n"),
        ];
        assert_eq!(limit(&separate, None), (48, None));
    }
}
