//! PLACEHOLDER.
#![allow(unused, unreachable_pub)]
use std::collections::BTreeSet;
use biplane_kernel::domain::Epoch;
use biplane_kernel::lease::DatabaseState;
use crate::engine::*;
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PostgresqlSettings {}
#[derive(Debug)]
pub(crate) struct Postgresql;
impl Postgresql { pub(crate) fn new(_: PostgresqlSettings, _: EngineContext) -> Self { Self } }
#[async_trait::async_trait]
impl Engine for Postgresql {
    async fn state(&self) -> DatabaseState { unimplemented!() }
    async fn fence(&self) -> Result<(), EngineError> { unimplemented!() }
    async fn deactivate(&self) -> Result<(), EngineError> { unimplemented!() }
    async fn activate(&self, _: &Topology) -> Result<(), EngineError> { unimplemented!() }
    async fn follow(&self, _: &Topology, _: Option<&str>) -> Result<(), EngineError> { unimplemented!() }
    async fn set_synchronous(&self, _: bool) -> Result<(), EngineError> { unimplemented!() }
    async fn mark(&self, _: &str, _: Epoch) -> Result<BTreeSet<Epoch>, EngineError> { unimplemented!() }
    async fn preflight(&self, _: &Topology) -> Vec<Finding> { unimplemented!() }
}
