//! The one test of "worse": a plane is worse if it answers the same requests worse than the other
//! plane does. It counts what users get after retries, for all requests, for the writes, and for each
//! path, because an average hides a broken checkout.

use std::time::Duration;

use biplane_model::{Moment, PlaneName, Reason, reasons};
use serde::{Deserialize, Serialize};

use super::limits;
use super::totals::Share;
use crate::experiment::Count;

/// The counts are halved after this time, if they have `FADING_REQUESTS`.
const FADING_TIME: Duration = Duration::from_secs(10);
const FADING_REQUESTS: u64 = 16;
/// The χ² from which the planes differ on the writes or on a path.
const DIFFERS: u128 = 10;
/// A path must fail this much more often, in parts per million, because many paths are tested.
const PATH_MARGIN_PPM: u64 = 200_000;

/// The latest requests of a plane's users, and those that failed for them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemas", schemars(rename = "LatestRequests"))]
pub struct Latest {
    /// The counts, without the clients with the most failures.
    pub share: Share,
    /// The number of seconds in which those failures fell.
    pub seconds: u64,
}

impl Latest {
    fn add(&mut self, of_other_gateway: Self) {
        self.share = self.share.zip(of_other_gateway.share, u64::saturating_add);
        self.seconds = self.seconds.max(of_other_gateway.seconds);
    }
}

/// Keeps a [`Latest`]. It stands still while its plane has no users.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Fading {
    pub(super) latest: Latest,
    halved: Moment,
    next_second: Moment,
}

impl Fading {
    pub(super) fn count(&mut self, now: Moment, has_failed: bool) {
        let Latest { share, seconds } = &mut self.latest;
        if share.requests == 0 {
            self.halved = now;
        } else if share.requests >= FADING_REQUESTS && now.since(self.halved) >= FADING_TIME {
            *share = Share { requests: share.requests / 2, failed: share.failed / 2 };
            (*seconds, self.halved) = (*seconds / 2, now);
        }
        share.count(has_failed);
        if has_failed && now >= self.next_second {
            (*seconds, self.next_second) = (*seconds + 1, now + Duration::from_secs(1));
        }
    }
}

/// What the users of each plane have got for one path.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct PathOutcomes {
    /// A hash of the host, the path and `is_write`.
    pub key: u32,
    /// Such as `POST /checkout`.
    pub name: String,
    /// Whether these are the path's writes.
    pub is_write: bool,
    /// In the order of the planes' names.
    pub planes: [Latest; 2],
}

/// What the users of each plane have got. For a plane without users, these are its last requests.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemas", schemars(rename = "UserOutcomes"))]
#[serde(default)]
pub struct Outcomes {
    /// The writes, in the order of the planes' names.
    pub writes: [Latest; 2],
    /// The paths with the most failures.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub paths: Vec<PathOutcomes>,
}

impl Outcomes {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Adds those of another gateway.
    pub(crate) fn add(&mut self, other: &Self) {
        let add = |sum: &mut [Latest; 2], more: [Latest; 2]| {
            sum.iter_mut().zip(more).for_each(|(sum, more)| sum.add(more));
        };
        add(&mut self.writes, other.writes);
        for path in &other.paths {
            match self.paths.iter_mut().find(|it| it.key == path.key) {
                Some(known) => add(&mut known.planes, path.planes),
                None => self.paths.push(path.clone()),
            }
        }
    }
}

/// The requests on which a plane is worse.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Part {
    All,
    Writes,
    Path(String),
}

/// The evidence that a plane is worse.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Worse {
    pub part: Part,
    /// The requests on the worse plane.
    pub here: Share,
    /// Those that they were compared with.
    pub there: Share,
}

impl Worse {
    pub(crate) fn reason(&self, plane: &PlaneName, other: &PlaneName) -> Reason {
        let Self { part, here, there } = self;
        let what = match part {
            Part::All => reasons::worse_requests(),
            Part::Writes => reasons::worse_writes(),
            Part::Path(name) => reasons::worse_path(name),
        };
        reasons::worse_than(&here.failed, &here.requests, &what, plane, &there.ppm(), other)
    }
}

/// The counts by which a plane is compared with the other one.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Compared<'a> {
    /// All requests on this plane. Empty if only the parts are to be compared.
    pub(crate) here: Share,
    /// All requests on the other plane, or before the move.
    pub(crate) there: Share,
    pub(crate) parts: &'a Outcomes,
    /// The position of this plane in `parts`.
    pub(crate) plane: usize,
    /// Fewer failures than this percentage are never worse.
    pub(crate) percent: u8,
}

/// Returns the widest part of the requests on which a plane serves its users clearly worse.
pub(crate) fn worse(compared: Compared<'_>) -> Option<Worse> {
    let Compared { here, there: all_there, parts, plane, percent } = compared;
    let fails_more = |here: Share, there| here.exceeds(percent) && here.is_worse_than(there);
    if fails_more(here, all_there) {
        return Some(Worse { part: Part::All, here, there: all_there });
    }
    // The other plane has few requests for a part, so its share is uncertain too.
    let differs = |here: Latest, there: Share| {
        here.seconds >= limits::LASTING_AFTER_MOVE.as_secs()
            && fails_more(here.share, there)
            && Count::from(here.share).fails_significantly_more(there.into(), DIFFERS)
    };
    let (writes, writes_there) = (parts.writes[plane], parts.writes[1 - plane].share);
    if differs(writes, writes_there) {
        return Some(Worse { part: Part::Writes, here: writes.share, there: writes_there });
    }
    parts.paths.iter().find_map(|path| {
        let (here, own) = (path.planes[plane], path.planes[1 - plane].share);
        // The last requests for a rare path may be older than the other plane's own trouble.
        let wider = [all_there, if path.is_write { writes_there } else { all_there }, own];
        let there = wider.into_iter().max_by_key(|it| it.ppm()).filter(|_| own.requests > 0)?;
        (here.share.ppm() >= there.ppm() + PATH_MARGIN_PPM && differs(here, there)).then(|| Worse {
            part: Part::Path(path.name.clone()),
            here: here.share,
            there,
        })
    })
}

impl From<Share> for Count {
    fn from(share: Share) -> Self {
        let narrow = |count: u64| u32::try_from(count).unwrap_or(u32::MAX);
        Self { requests: narrow(share.requests), failed: narrow(share.failed), rejected: 0 }
    }
}
