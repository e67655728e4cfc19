//! Translates the log filters of earlier releases. A log target is a module path, so it changes
//! when a module moves.

/// Modules that log: the path after `biplane::` in the releases that were one crate, and the path
/// after `biplane_` in ede3ff92.
const MOVED_INTO_CRATES: &[(&str, &str)] = &[
    ("cli", "cli"),
    ("cli::agent", "cli::serve::agent"),
    ("cli::node", "cli::serve::node"),
    ("cli::observer", "cli::serve::observer"),
    ("edge", "edge"),
    ("edge::gateway", "gateway"),
    ("edge::gateway::connection", "gateway::link"),
    ("gateway", "gateway"),
    ("runtime", "runtime"),
    ("runtime::audit_thread", "runtime::node::audit_thread"),
    ("runtime::backups", "runtime::node::backups"),
    ("runtime::cluster_file", "runtime::node::cluster_file"),
    ("runtime::console_certificate", "runtime::node::console_certificate"),
    ("runtime::earlier", "runtime::previous_runs"),
    ("runtime::following", "runtime::node::following"),
    ("runtime::gateway_lease", "runtime::gateway::lease"),
    ("runtime::gateway_life", "runtime::gateway::life"),
    ("runtime::gateway_stored", "runtime::gateway::stored"),
    ("runtime::gateway_ties", "runtime::gateway::ties"),
    ("runtime::journal_thread", "runtime::node::journal_thread"),
    ("runtime::kernel_thread", "runtime::node::kernel_thread"),
    ("runtime::learned", "runtime::node::learned"),
    ("runtime::node_parts", "runtime::node::parts"),
    ("runtime::node_pull", "runtime::node::pull"),
    ("runtime::node_routes", "runtime::node::routes"),
    ("runtime::raise_backup", "runtime::node::raise_backup"),
    ("runtime::relay", "runtime::gateway::relay"),
    ("runtime::speaker", "runtime::holder_client"),
];

/// The path after `biplane_` in ede3ff92, and in this release.
const MOVED_OUT_OF_EDGE: &[(&str, &str)] = &[
    ("edge::actuate", "drivers"),
    ("edge::agent", "io::agent"),
    ("edge::api", "api"),
    ("edge::audit", "storage::audit"),
    ("edge::device", "io::device"),
    ("edge::dns", "io::dns"),
    ("edge::identity", "net::identity"),
    ("edge::journal", "storage::journal"),
    ("edge::kernel_gate", "io::packet_filter"),
    ("edge::names", "net::names"),
    ("edge::notify", "io::notify"),
    ("edge::orphans", "io::orphans"),
    ("edge::probe", "io::probe"),
    ("edge::pull", "drivers::pull"),
    ("edge::storage", "storage"),
    ("edge::telemetry", "io::telemetry"),
    ("edge::transport", "io::transport"),
    ("runtime::kernel_gate", "runtime::packet_filter"),
];

/// One `target=level` of a filter.
struct Directive<'a> {
    target: String,
    level: &'a str,
}

/// Returns `filter` with added directives, so that targets of earlier releases, such as
/// `biplane::edge` and `biplane_edge`, select the lines that they selected in those releases.
pub(super) fn with_current_targets(filter: &str) -> String {
    let filter = translate(filter, MOVED_INTO_CRATES, |target| {
        // For a while, each crate repeated its name: `biplane_edge::edge`.
        target.strip_prefix("biplane::").or_else(|| {
            let (name, path) = target.strip_prefix("biplane_")?.split_once("::")?;
            path.starts_with(name).then_some(path)
        })
    });
    translate(&filter, MOVED_OUT_OF_EDGE, |target| target.strip_prefix("biplane_"))
}

/// Adds directives for the new paths in `moved`. `old_path` returns the path in a target, if the
/// target has the form of the older release.
fn translate(filter: &str, moved: &[(&str, &str)], old_path: fn(&str) -> Option<&str>) -> String {
    let parts: Vec<&str> = filter.split(',').map(str::trim).collect();
    let directives = parts.iter().filter_map(|part| {
        let (target, level) = part.rsplit_once('=')?;
        Some(Directive { target: old_path(target)?.to_owned(), level })
    });
    let mut earlier: Vec<Directive<'_>> = directives.collect();
    // The last directive for a target wins, so more specific directives must come last.
    earlier.sort_by_key(|directive| directive.target.len());

    let mut added = Vec::new();
    for Directive { target, level } in &earlier {
        for (old, new) in moved {
            let rest = if old.starts_with(target) { Some("") } else { target.strip_prefix(old) };
            added.extend(rest.map(|rest| Directive { target: format!("{new}{rest}"), level }));
        }
    }

    // A module may have moved into one that the filter selects. The filter did not select it in the
    // earlier release, so give it the default level.
    let default = parts.iter().rev().find_map(|part| part.strip_prefix("biplane="));
    let default = default.or_else(|| parts.iter().rev().copied().find(|part| !part.contains('=')));
    for (_, new) in moved {
        let covered = added.iter().any(|directive| new.starts_with(&directive.target));
        if covered && added.iter().all(|directive| directive.target != *new) {
            added.push(Directive { target: (*new).to_owned(), level: default.unwrap_or("off") });
        }
    }

    let added = added.iter().map(|Directive { target, level }| format!("biplane_{target}={level}"));
    added.chain(parts.iter().map(ToString::to_string)).collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::super::logging::capture::logged;
    use super::*;

    /// Returns the messages that `filter` selects from one debug line in each of five modules.
    fn selected(filter: &str) -> String {
        let lines = logged(filter, || {
            tracing::debug!("edge");
            tracing::debug!(target: "biplane_gateway::listener", "listener");
            tracing::debug!(target: "biplane_runtime::node", "node");
            tracing::debug!(target: "biplane_runtime::node::parts", "parts");
            tracing::debug!(target: "biplane_runtime::node::kernel_thread", "thread");
        });
        lines.iter().map(|line| line["message"].as_str().unwrap()).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn filters_of_earlier_releases_select_the_same_lines() {
        for (filter, lines) in [
            ("info", ""),
            ("info,biplane=debug", "edge listener node parts thread"),
            ("info,biplane::edge=debug", "edge listener"),
            ("biplane::edge::gateway=off,biplane::edge=debug", "edge"),
            ("info,biplane::edge::telemetry=debug", "edge"),
            ("info,biplane::edge::dns=debug", ""),
            ("info,biplane::runtime=debug", "node parts thread"),
            ("info,biplane::runtime::node=debug", "node parts"),
            ("debug,biplane::runtime::node=off", "edge listener thread"),
            ("info,biplane::runtime::kernel_thread=debug", "thread"),
            ("info,biplane_edge::edge::telemetry=debug", "edge"),
            ("info,biplane_gateway::gateway=debug", "listener"),
            ("info,biplane_runtime::node=debug", "node parts thread"),
        ] {
            assert_eq!(selected(filter), lines, "{filter}");
        }
    }

    #[test]
    fn filters_of_ede3ff92_select_the_same_lines() {
        for (filter, expected) in [
            ("info,biplane_edge=debug", "drivers pull filter names"),
            ("info,biplane_edge::actuate=debug", "drivers"),
            ("info,biplane_edge::actuate::drive=debug", "drivers"),
            ("info,biplane_edge::actuate::file=debug", ""),
            ("biplane_edge::pull=off,biplane_edge=debug", "drivers filter names"),
            ("debug,biplane_edge::actuate=off", "pull filter names gateway"),
            ("info,biplane_edge::kernel_gate=debug", "filter"),
            ("info,biplane::edge::names=debug", "names"),
            ("info,biplane_drivers=debug", "drivers pull"),
        ] {
            let lines = logged(filter, || {
                tracing::debug!(target: "biplane_drivers::drive", "drivers");
                tracing::debug!(target: "biplane_drivers::pull::server", "pull");
                tracing::debug!(target: "biplane_io::packet_filter::gate", "filter");
                tracing::debug!(target: "biplane_net::names::resolver", "names");
                tracing::debug!(target: "biplane_gateway::listener", "gateway");
            });
            let messages: Vec<_> = lines.iter().map(|it| it["message"].as_str().unwrap()).collect();
            assert_eq!(messages.join(" "), expected, "{filter}");
        }
    }

    #[test]
    fn every_current_target_is_a_module() {
        let sources = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
        let moves = MOVED_INTO_CRATES.iter().chain(MOVED_OUT_OF_EDGE);
        for (_, new) in moves.filter(|(_, new)| *new != "edge") {
            let path = sources.join(new.replace("::", "/"));
            assert!(path.is_dir() || path.with_extension("rs").is_file(), "{new} has moved");
        }
    }
}
