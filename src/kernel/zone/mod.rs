//! DNS zones: builds the records of each name from routes and TTL settings. This module is pure and
//! knows no wire format.

mod gateways;
mod lookup;
mod records;
mod render;
mod serial;
mod settings;

pub(crate) use gateways::gateway_answer;
pub use lookup::{MAX_CNAME_CHAIN, ZoneLookup, ancestors};
pub use records::DomainName;
pub use records::{Caa, FIXED_TTL, Fixed, FixedData, FixedSet, Mx, RECORD_TYPES, Srv, absolute};
pub use render::{
    EpochRecord, RecordSet, Share, SplitLots, Zone, is_under, render, render_changed, same_records,
};
pub use serial::{is_newer, next_serial};
pub use settings::{CutOff, NameServer, Soa, ZoneName, ZoneSettings};

/// The label under which a name's [`EpochRecord`] is served: TXT at `_biplane.NAME`.
pub const EPOCH_LABEL: &str = "_biplane";
