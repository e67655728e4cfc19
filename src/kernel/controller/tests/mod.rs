//! Fixtures for the unit tests of the controller's parts, and tests that drive private parts
//! directly. Tests of whole clusters are in `src/kernel/tests`.

mod database_answers;
pub(super) mod fixture;
mod lone;
#[path = "../../tests/controller/settings.rs"]
#[expect(dead_code, reason = "some functions serve only the tests of whole clusters")]
mod settings;

use std::collections::{BTreeMap, BTreeSet};

use biplane_model::{HealthState, Incarnation};
use settings::{group, plane};

use super::*;
use crate::policy::Mode;
