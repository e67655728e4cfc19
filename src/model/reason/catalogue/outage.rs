//! Reasons about outages: the results of failed checks, and the loss of a site.

use super::entry::{Entry, build, catalogue};

catalogue! {
    check_saw(check, service, plane, saw) = "check[ {check}][ of {service}][ on {plane}]: {saw}";
    groups_moved(groups, count) = "{groups} {count:has} moved";
    groups_moving(groups, count) = "{groups} {count:is} moving";
    groups_staying(groups, count) = "{groups} {count:is} still there (`biplane explain` says why)"
        => "{groups} {count:is} still there (`biplane status` says why)";
    groups_waiting(groups, count) = "{groups} {count:waits} for you (`biplane pending`)";
    no_group_there() = "no group was active there";
    only_observer_at(site) = "it is the only observer at site {site}";
    site_failed(site, groups, observers) = "site {site} has failed: {groups}; no answer from {observers}";
    site_lost_for_receiver(site, groups) = "site {site} is lost: {groups}";
    site_observer(role, name) = "{role} {name}";
    site_returned(site) = "site {site} no longer counts as lost; `biplane status` shows its health and where the groups are";
    site_unreachable(site, groups, observers) = "site {site} is unreachable: {groups}; no answer from {observers}";
}
