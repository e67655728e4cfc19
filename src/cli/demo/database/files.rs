//! The configuration of the database demo. It keeps Biplane's default timers.

use std::path::Path;

use super::GROUP;
use super::client::USER;
use super::host::{DATA_DIR, PASSWORD_FILE};
use crate::demo::files::{CLIENT, planes_and_controllers};
use crate::demo::ports::{Block, NODES, PLANES};

/// Returns the lines of the cluster file that concern the database. `cooldown` allows a failover so
/// soon after a switchover.
pub(super) fn database_lines(block: &Block) -> String {
    let both = |[east, west]: [_; 2]| {
        format!("{{ {} = \"{east}\", {} = \"{west}\" }}", PLANES[0], PLANES[1])
    };
    let endpoints = both([0, 1].map(|plane| block.database(plane)));
    let agents = both([0, 1].map(|plane| block.agent(plane)));
    format!(
        "[databases.{GROUP}]\nengine = \"postgresql\"\nendpoints = {endpoints}\nagents = {agents}\n\
         max_loss = \"10s\"\n[groups.{GROUP}]\nmode = \"auto\"\ncooldown = \"1s\"\n\
         [routes.{GROUP}]\ngroup = \"{GROUP}\"\n"
    )
}

pub(super) fn cluster_file(block: &Block) -> String {
    format!("{}\n{}", planes_and_controllers(block), database_lines(block))
}

/// Returns the `agent.toml` of a plane's host.
pub(super) fn agent_file(block: &Block, plane: usize, bin_dir: &Path) -> String {
    let controllers: Vec<_> = (0..NODES.len()).map(|it| format!("\"{}\"", block.api(it))).collect();
    let (controllers, listen, plane) = (controllers.join(", "), block.agent(plane), PLANES[plane]);
    let bin_dir = toml::Value::from(bin_dir.display().to_string());
    format!(
        "name = \"{GROUP}-{plane}\"\nplane = \"{plane}\"\ncontrollers = [{controllers}]\n\
         ca = \"../{CLIENT}/ca.crt\"\ntoken = \"../{CLIENT}/gateway.token\"\n\
         data_dir = \"agent\"\nlisten = \"{listen}\"\n\
         # The demo leaves no cgroup behind.\nkill_hooks_by = \"process-group\"\n\n\
         [databases.{GROUP}]\nengine = \"postgresql\"\n\
         login = {{ user = \"{USER}\", password = {{ file = \"{PASSWORD_FILE}\" }} }}\n\
         data_dir = \"{DATA_DIR}\"\nbin_dir = {bin_dir}\n"
    )
}

#[cfg(test)]
mod tests {
    use biplane_config::parse_cluster;
    use biplane_runtime::config::parse_agent;

    use super::*;

    #[test]
    fn ten_lines_configure_the_database_and_each_agent_listens_where_they_say() {
        let block = Block::claim().unwrap();
        assert_eq!(database_lines(&block).lines().count(), 10);
        let checked = parse_cluster("cluster.toml", &cluster_file(&block)).unwrap();
        let database = checked.cluster.groups[GROUP].database.as_ref().unwrap();
        for plane in 0..PLANES.len() {
            let text = agent_file(&block, plane, Path::new("/opt/\"odd\" place"));
            let agent = parse_agent(Path::new("agent.toml"), &text).unwrap();
            assert_eq!(agent.listen, database.agents[&agent.plane].socket());
        }
    }
}
