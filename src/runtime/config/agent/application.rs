//! Parses the keys of `[groups.NAME]` in `agent.toml` that describe an application's processes.

use biplane_config::limits;
use biplane_config::reader::Section;
use biplane_kernel::lease::ProcessLimits;
use biplane_model::Url;

/// The kinds of unit that can be started and stopped. A name without one is a service's.
const KINDS: [&str; 4] = [".service", ".timer", ".socket", ".path"];
/// Maximum number of units in one group.
const UNITS_MAX: usize = 64;

/// How an agent runs a group's processes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ApplicationSettings {
    /// The full names of its systemd units. Empty if the group's hooks run it.
    pub(crate) units: Vec<String>,
    /// The page that answers once the units serve users.
    pub(crate) health: Option<Url>,
    pub(crate) limits: ProcessLimits,
}

/// Returns the full name of a unit. It becomes a file name and an argument of `systemctl`.
fn unit_name(text: &str) -> Result<String, String> {
    let is_plain = |it: char| it.is_ascii_alphanumeric() || ":_.@-".contains(it);
    if text.is_empty()
        || text.len() > 200
        || text.starts_with(['-', '.'])
        || !text.chars().all(is_plain)
    {
        return Err(format!("`{}` is not the name of one systemd unit", text.escape_debug()));
    }
    if [".target", ".mount", ".slice"].iter().any(|it| text.ends_with(it)) {
        return Err(format!(
            "`{text}` has no processes of its own, so its stop would prove nothing"
        ));
    }
    if text.ends_with('@') || text.contains("@.") {
        return Err(format!(
            "`{text}` is a template, which cannot run: name each instance, as in worker@1"
        ));
    }
    if text.starts_with("biplane-") {
        return Err(format!("`{text}` must also run on the standby"));
    }
    if text.trim_end_matches(".service") == "postgresql" {
        return Err(format!(
            "`{text}` only starts other units: for a server in `paths`, name one such as postgresql@15-main"
        ));
    }
    Ok(if KINDS.iter().any(|it| text.ends_with(it)) {
        text.to_owned()
    } else {
        format!("{text}.service")
    })
}

/// Returns whether one of `units` may be that of a PostgreSQL server which an engine controls, and whose unit is `own`.
pub(super) fn may_run_server(unit: &str, own: Option<&str>) -> bool {
    let name = unit.trim_end_matches(".service");
    own.map_or_else(
        || name.starts_with("postgresql"),
        |own| own.trim_end_matches(".service") == name,
    )
}

pub(super) fn read(section: &Section<'_>) -> ApplicationSettings {
    let write = "a list of services and timers, for example [\"gitea\", \"backup.timer\"]";
    let mut units = Vec::new();
    for written in section.list("units", write) {
        match unit_name(&written.value) {
            Ok(unit) => units.extend((!units.contains(&unit)).then_some(unit)),
            Err(why) => section.fault(&written.place, "units", why, &format!("write {write}")),
        }
    }
    if section.has("units") && (section.is_empty("units") || units.len() > UNITS_MAX) {
        section.fault(
            &section.place_of("units"),
            "units",
            format!("must name between 1 and {UNITS_MAX} units"),
            &format!("write {write}"),
        );
    }
    let health = section.parsed_or_none(
        "health",
        "a URL such as \"http://192.0.2.10:3000/health\"",
        |text| {
            let url = Url::parse(text).map_err(|error| error.to_string())?;
            if url.tls {
                Err("must begin with http://; for anything else, write a hook `check`".to_owned())
            } else {
                Ok(url)
            }
        },
    );
    if !section.has("units") {
        section.idle("health", "has no effect without `units`", "write a hook `check`");
    }
    let start = section.time("start_timeout", &limits::AGENT_START_TIMEOUT);
    let stop = section.time("stop_timeout", &limits::AGENT_STOP_TIMEOUT);
    ApplicationSettings { units, health, limits: ProcessLimits { start, stop } }
}
