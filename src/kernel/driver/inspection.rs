//! Compares what a target holds with the route that a driver has, and so decides whether the driver
//! may write.
//!
//! A configuration change does not raise the epoch, so a stamp also holds the revision of the route
//! table, which grows whenever the table changes.

use super::{Failure, Observed, Wanted, detail};

/// The state of a target, and so the action that a driver would take.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Inspection {
    /// The target serves the route. A driver would do nothing.
    InSync,
    /// A driver would write the route.
    Differs,
    /// The target has a newer epoch. A driver would wait.
    Ahead,
}

/// Returns what a driver would do with the target. Fails if the target belongs to someone else, or
/// was written from a newer configuration.
pub fn compare(wanted: &Wanted, seen: &Observed) -> Result<Inspection, Failure> {
    let Some(stamp) = &seen.stamp else { return Ok(Inspection::Differs) };
    let own = wanted.config();
    let shown = || detail(&stamp.to_string());
    let foreign = || {
        Failure::Foreign(format!(
            "the target belongs to another cluster or group ({}): correct `owner` or `route` in \
             driver.toml, or remove the target's epoch to take it over",
            shown()
        ))
    };
    let stale = || {
        Failure::Stale(
            "the target was written from a newer configuration than this driver has: check its \
             connection to the controllers, and that all drivers of the target have one `route`"
                .to_owned(),
        )
    };
    if stamp.owner != wanted.owner {
        return Err(foreign());
    }
    // A group's epoch keeps growing when it is renamed, even together with its route.
    let renamed = wanted.former_groups.iter().any(|name| name.as_str() == stamp.group);
    if renamed && stamp.epoch < wanted.epoch {
        return Ok(Inspection::Differs);
    }
    if stamp.group != wanted.group.as_str() {
        // The group was renamed, or the route was given to another one. Epochs of different groups
        // cannot be compared, but revisions can.
        let config = stamp.config.filter(|it| it.route == own.route).ok_or_else(foreign)?;
        let is_older =
            (stamp.epoch.generation, config.revision) < (wanted.epoch.generation, own.revision);
        return if is_older { Ok(Inspection::Differs) } else { Err(stale()) };
    }
    if stamp.epoch != wanted.epoch {
        return Ok(if stamp.epoch > wanted.epoch {
            Inspection::Ahead
        } else {
            Inspection::Differs
        });
    }
    match stamp.config {
        Some(config) if config.values != own.values && config.revision > own.revision => {
            Err(stale())
        }
        // Even if the values match, only a new stamp stops drivers with the old configuration.
        Some(config) if config.values != own.values => Ok(Inspection::Differs),
        Some(config) if config.route != own.route && config.revision < own.revision => {
            Ok(Inspection::Differs)
        }
        _ if seen.matches => Ok(Inspection::InSync),
        _ => Ok(Inspection::Differs),
    }
}

#[cfg(test)]
mod tests {
    use crate::driver::target::tests::wanted;
    use biplane_model::{GroupName, ServiceName};

    use super::*;
    use crate::driver::Stamp;

    fn at(revision: u64) -> Wanted {
        Wanted { revision, ..wanted(5, "east", 0) }
    }

    fn standing(driver: &Wanted, stamp: Stamp, matches: bool) -> Result<Inspection, &'static str> {
        let seen = Observed { stamp: Some(stamp), matches, ..Observed::default() };
        compare(driver, &seen).map_err(|failure| failure.word())
    }

    #[test]
    fn only_the_newer_configuration_may_replace_an_upstream() {
        let (old, mut new) = (at(10), at(20));
        new.upstream.get_mut("east").unwrap().host = "192.0.2.31".to_owned();
        for matches in [false, true] {
            assert_eq!(standing(&old, new.stamp(), matches), Err("stale"));
            assert_eq!(standing(&new, old.stamp(), matches), Ok(Inspection::Differs));
        }
        let undone = at(30);
        assert_eq!(standing(&undone, new.stamp(), false), Ok(Inspection::Differs));
        assert_eq!(standing(&new, undone.stamp(), false), Err("stale"));
        assert_eq!(standing(&old, undone.stamp(), true), Ok(Inspection::InSync));
    }

    #[test]
    fn stamp_of_an_earlier_version_is_accepted() {
        let stamp = Stamp::parse("owner=prod group=shop epoch=1.5", "x").unwrap();
        assert_eq!(standing(&at(10), stamp, true), Ok(Inspection::InSync));
    }

    #[test]
    fn stamp_with_a_former_name_of_the_group_is_replaced() {
        let stamp = || Stamp::parse("owner=prod group=shop epoch=1.5", "x").unwrap();
        let other = Wanted { group: GroupName::new("store").unwrap(), ..wanted(9, "east", 0) };
        assert_eq!(standing(&other, stamp(), true), Err("foreign"));
        let renamed = Wanted { former_groups: vec![at(10).group], ..other };
        assert_eq!(standing(&renamed, stamp(), true), Ok(Inspection::Differs));
    }

    #[test]
    fn target_follows_its_route_to_another_group() {
        let old = at(10);
        let group = GroupName::new("store").unwrap();
        let new = Wanted { group, revision: 20, ..wanted(2, "west", 0) };
        assert_eq!(standing(&new, old.stamp(), false), Ok(Inspection::Differs));
        assert_eq!(standing(&old, new.stamp(), false), Err("stale"));
        let unrelated = Wanted { route: ServiceName::new("blog").unwrap(), ..new };
        assert_eq!(standing(&unrelated, old.stamp(), false), Err("foreign"));
    }
}
