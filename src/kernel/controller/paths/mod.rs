//! The paths by which users reach a plane, and the evidence about each.
//!
//! Health checks show that a plane is up. They do not show that users get there: a gateway may have
//! a wrong port or a firewall in its way, and a DNS answer may have a wrong address. So gateways,
//! drivers and controllers check their own paths and report the results. Verification, the precheck
//! of a planned switchover and readiness all judge the same reports. No automatic failover waits
//! for them, and only a dead way in causes one.
//!
//! | file | job |
//! |---|---|
//! | `report` | the reports of gateways, drivers and controllers, and the checks that they run |
//! | `wiring` | the routes and addresses of each group, from the configuration |
//! | `registry`, `received` | the newest report of each sender |
//! | `survey` | the findings about one group and plane; `carriers` and `dns` judge each kind of path |
//! | `way_in` | whether the addresses that DNS gives to users answer |
//! | `sites` | the site of each host, gateway and driver, and what is lost with a site |
//! | `crossings` | the connections from one plane to the other, and what a cut must let pass |
//! | `required` | the drivers' targets without which a switchover is not done |
//! | `mirrored` | the standby plane's responses to copies of users' requests |
//! | `faults` | whether gateways could inject the fault of a drill, and notice it |
//! | `verdict` | the result of a verification |
//! | `readiness` | whether a group could fail over now |
//! | `alarms` | the alarms `not-ready` and `path-broken` |
//! | `not_following` | the alarm for a missing route, or a fault of a driver's target |

pub(crate) mod alarms;
mod all_gateways;
mod carriers;
pub(crate) mod crossings;
mod dns;
mod faults;
pub(crate) mod finding;
mod location;
mod mirrored;
pub(crate) mod not_following;
pub(crate) mod readiness;
pub(crate) mod received;
pub(crate) mod registry;
pub(crate) mod report;
pub(crate) mod required;
pub(crate) mod sites;
pub(crate) mod survey;
pub(crate) mod verdict;
mod way_in;
pub(crate) mod wiring;

#[cfg(test)]
mod tests;
