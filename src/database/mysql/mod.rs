//! PLACEHOLDER.
#![allow(unused, unreachable_pub)]
use std::collections::BTreeSet;
use biplane_kernel::domain::Epoch;
use biplane_kernel::lease::DatabaseState;
use crate::engine::*;
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MysqlSettings {}
#[derive(Debug)]
pub(crate) struct Mysql;
impl Mysql { pub(crate) fn new(_: MysqlSettings, _: EngineContext) -> Self { Self } }
#[async_trait::async_trait]
impl Engine for Mysql {
    async fn state(&self) -> DatabaseState { unimplemented!() }
    async fn fence(&self) -> Result<(), EngineError> { unimplemented!() }
    async fn deactivate(&self) -> Result<(), EngineError> { unimplemented!() }
    async fn activate(&self, _: &Topology) -> Result<(), EngineError> { unimplemented!() }
    async fn follow(&self, _: &Topology, _: Option<&str>) -> Result<(), EngineError> { unimplemented!() }
    async fn set_synchronous(&self, _: bool) -> Result<(), EngineError> { unimplemented!() }
    async fn mark(&self, _: &str, _: Epoch) -> Result<BTreeSet<Epoch>, EngineError> { unimplemented!() }
    async fn preflight(&self, _: &Topology) -> Vec<Finding> { unimplemented!() }
}
