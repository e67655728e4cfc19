//! Manages the demo's processes (three controllers, the gateways and two planes) and injects faults
//! into them.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::ValueEnum;

use super::child::{Child, args};
use super::files;
use super::ports::{Block, HTTP_GATEWAYS, NODES, PLANES, SERVICES};
use crate::client::reach::Reach;

/// How the active plane fails.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Fault {
    /// SIGKILL: connects are refused
    #[default]
    Kill,
    /// SIGSTOP: connects succeed and nothing answers
    Hang,
    /// Every answer is a 500
    Error,
    /// The listen queue is full: connects go unanswered
    Blackhole,
}

impl Fault {
    /// Describes the fault for the timeline.
    pub(super) const fn words(self) -> &'static str {
        match self {
            Self::Kill => "killed (SIGKILL)",
            Self::Hang => "stopped (SIGSTOP)",
            Self::Error => "answering with status 500",
            Self::Blackhole => "no longer answering connection attempts",
        }
    }
}

/// The demo's processes, with their ports and directory.
#[derive(Debug)]
pub(super) struct World {
    pub(super) block: Block,
    dir: PathBuf,
    nodes: [Option<Child>; NODES.len()],
    planes: [Option<Child>; PLANES.len()],
    gateways: Vec<Option<Child>>,
}

impl World {
    /// Creates a world with no processes yet, in a directory that [`files::write`] has filled.
    pub(super) fn new(block: Block, dir: &Path) -> Self {
        Self {
            block,
            dir: dir.to_owned(),
            nodes: [const { None }; NODES.len()],
            planes: [const { None }; PLANES.len()],
            gateways: Vec::new(),
        }
    }

    /// Starts all processes. The planes are ready on return; the others may still be starting.
    pub(super) async fn start(&mut self) -> Result<(), String> {
        for plane in 0..PLANES.len() {
            self.start_plane(plane).await?;
        }
        self.start_cluster()
    }

    /// Starts the controllers and the gateway, and does not wait for them.
    pub(super) fn start_cluster(&mut self) -> Result<(), String> {
        for node in 0..NODES.len() {
            self.start_node(node)?;
        }
        let log = self.log("gateway");
        let gateway = Child::start("the gateway", files::gateway_args(&self.dir), &log)?;
        self.gateways.push(Some(gateway));
        Ok(())
    }

    /// Starts the gateways in `http` mode, and does not wait for them.
    pub(super) fn start_http_gateways(&mut self) -> Result<(), String> {
        for number in HTTP_GATEWAYS {
            let name = format!("gateway-{number}");
            let args = files::http_gateway_args(&self.dir, number);
            self.gateways.push(Some(Child::start(&name, args, &self.log(&name))?));
        }
        Ok(())
    }

    /// Makes the cart of a plane fail, or work again. Its other pages are not affected.
    pub(super) async fn set_cart(&mut self, plane: usize, works: bool) -> Result<(), String> {
        let order = if works { "good" } else { "cart-error" };
        child_mut(&mut self.planes[plane], PLANES[plane])?.order(order).await
    }

    /// Makes the cart of a plane depend on a server.
    pub(super) async fn let_cart_ask(
        &mut self,
        plane: usize,
        server: std::net::SocketAddr,
    ) -> Result<(), String> {
        child_mut(&mut self.planes[plane], PLANES[plane])?
            .order(&format!("cart-asks {server}"))
            .await
    }

    /// Creates a new API client for the controllers.
    pub(super) fn reach(&self) -> Result<Reach, String> {
        Reach::in_directory(&self.dir.join(files::CLIENT)).map_err(|failure| failure.to_string())
    }

    /// Returns the directory with the logs of the processes.
    pub(super) fn logs(&self) -> PathBuf {
        self.dir.join(files::LOGS)
    }

    fn log(&self, name: &str) -> PathBuf {
        self.logs().join(format!("{name}.log"))
    }

    /// Starts or restarts a controller on its data directory.
    pub(super) fn start_node(&mut self, node: usize) -> Result<(), String> {
        let name = NODES[node];
        let child = Child::start(name, files::node_args(&self.dir, name), &self.log(name))?;
        self.nodes[node] = Some(child);
        Ok(())
    }

    /// Kills a controller, and waits for it.
    pub(super) async fn kill_node(&mut self, node: usize) -> Result<(), String> {
        let mut killed = self.nodes[node].take().ok_or("the controller is not running")?;
        killed.kill()?;
        killed.wait_for_exit().await
    }

    async fn start_plane(&mut self, plane: usize) -> Result<(), String> {
        let name = PLANES[plane];
        let mut words = args([&"demo-plane", &"--name", &name]);
        for (index, service) in SERVICES.iter().enumerate() {
            let address = self.block.service(plane, index);
            words.extend(args([&"--service", &format!("{service}={address}")]));
        }
        let mut child =
            Child::start_with_commands(&format!("plane {name}"), words, &self.log(name))?;
        child.expect_line("ready").await?;
        self.planes[plane] = Some(child);
        Ok(())
    }

    /// Injects `fault` into a plane, and kills the controller `node` if one is given. Returns the
    /// time of the fault, read from `now`, the clock of the client's log.
    pub(super) async fn break_plane(
        &mut self,
        plane: usize,
        fault: Fault,
        node: Option<usize>,
        now: impl Fn() -> Duration,
    ) -> Result<Duration, String> {
        let made = now();
        if let Some(node) = node {
            child(&self.nodes[node], NODES[node])?.kill()?;
        }
        let broken = child_mut(&mut self.planes[plane], PLANES[plane])?;
        match fault {
            Fault::Kill => {
                broken.kill()?;
                broken.wait_for_exit().await?;
                self.planes[plane] = None;
            }
            Fault::Hang => broken.stop()?,
            Fault::Error => broken.order("error").await?,
            Fault::Blackhole => broken.order("blackhole").await?,
        }
        if let Some(node) = node {
            child_mut(&mut self.nodes[node], NODES[node])?.wait_for_exit().await?;
            self.nodes[node] = None;
        }
        Ok(made)
    }

    /// Undoes the fault that [`Self::break_plane`] injected into a plane.
    pub(super) async fn mend_plane(&mut self, plane: usize, fault: Fault) -> Result<(), String> {
        if fault == Fault::Kill {
            return self.start_plane(plane).await;
        }
        let broken = child_mut(&mut self.planes[plane], PLANES[plane])?;
        match fault {
            Fault::Kill => Ok(()),
            Fault::Hang => broken.go_on(),
            Fault::Error | Fault::Blackhole => broken.order("good").await,
        }
    }

    /// Returns the indices of the running controllers.
    pub(super) fn living(&self) -> impl Iterator<Item = usize> + '_ {
        self.nodes.iter().enumerate().filter_map(|(node, child)| child.as_ref().map(|_| node))
    }

    /// Fails if a process that should be running has exited.
    pub(super) fn alive(&mut self) -> Result<(), String> {
        let all = self.nodes.iter_mut().chain(&mut self.planes).chain(&mut self.gateways);
        all.flatten().try_for_each(Child::alive)
    }

    /// Kills all processes and waits for them. Dropping the world also kills them, but does not
    /// wait.
    pub(super) async fn end(&mut self) {
        let all = self.nodes.iter_mut().chain(&mut self.planes).chain(&mut self.gateways);
        for child in all {
            if let Some(mut child) = child.take()
                && child.kill().is_ok()
            {
                // The child has been killed, so an error while waiting does not matter.
                let _ = child.wait_for_exit().await;
            }
        }
    }
}

fn child<'a>(child: &'a Option<Child>, name: &str) -> Result<&'a Child, String> {
    child.as_ref().ok_or_else(|| format!("{name} is not running"))
}

fn child_mut<'a>(child: &'a mut Option<Child>, name: &str) -> Result<&'a mut Child, String> {
    child.as_mut().ok_or_else(|| format!("{name} is not running"))
}
