//! The released `Cluster` trait, which also has the methods of the simulator's `Broker`, and the functions that mention it.

use glomers_processes::Program;
use glomers_simulator::cluster::{Broker, Cluster as Current};

use super::bench::cluster::{Delivery, Output, Written};
use super::bench::disks::SimulatedDisk;
use super::bench::log::Log;
use super::bench::nemesis::Skew;
use super::bench::network::Links;
use super::bench::programs::ProgramCluster;
use super::bench::simulated::SimulatedCluster;
use super::bench::{Progress, Run, Test};
use super::guest::TrapCause;
use super::node::DroppedReply;
use super::workload::Workload;

/// Nodes, named by their index. The simulator's `Cluster` and `Broker` describe the methods.
#[allow(missing_docs)]
pub trait Cluster {
    fn start(&mut self, node: usize, now_ns: u64);
    fn kill(&mut self, node: usize);
    fn pause(&mut self, node: usize, paused: bool);
    fn skew(&mut self, node: usize, skew: Option<Skew>, now_ns: u64);
    fn swap(&mut self, node: usize, again: bool, now_ns: u64);
    fn deliver(&mut self, node: usize, now_ns: u64, message: Delivery<'_>);
    fn fire(&mut self, node: usize, now_ns: u64);
    fn next_alarm_ns(&mut self, node: usize) -> Option<u64>;
    fn drain(&mut self, take: &mut dyn FnMut(usize, Output<'_>));
    fn wait(&mut self, until_ns: u64) -> u64;
    fn written(&mut self, node: usize) -> Written;
    fn stop(&mut self) -> Vec<Log>;
    fn synced(&mut self, _node: usize, _now_ns: u64, _call: u64) {}
    fn start_timers(&mut self, _node: usize, _now_ns: u64) {}
    fn choose_version(&mut self, _node: usize, _is_upgraded: bool) {}
    fn end_input(&mut self, _node: usize) {}
    fn disk(&mut self, _node: usize) -> Option<&mut SimulatedDisk> {
        None
    }
    fn inspect(&mut self, _node: usize, _now_ns: u64) -> Option<String> {
        None
    }
    fn trap_cause(&self, _node: usize) -> Option<TrapCause> {
        None
    }
    fn dropped_reply(&mut self, _node: usize) -> Option<DroppedReply> {
        None
    }
    fn has_network(&self) -> bool {
        false
    }
    fn cut(&mut self, _links: Option<&Links>) {}
    fn kill_servers(&mut self, _nodes: &[usize]) {}
    fn restart_servers(&mut self, _but: &[usize]) {}
    fn pause_servers(&mut self, _nodes: &[usize]) {}
    fn resume_servers(&mut self, _but: &[usize]) {}
    fn settle(&mut self) {}

    /// One of the host's own clusters. It bypasses the adapter, and so keeps the methods that this trait lacks.
    #[doc(hidden)]
    fn as_current(&mut self) -> Option<&mut dyn Current> {
        None
    }
}

/// Runs a test on a cluster.
pub fn run(
    test: &Test,
    workload: &mut dyn Workload,
    cluster: &mut dyn Cluster,
    progress: &mut dyn FnMut(Progress),
) -> Run {
    match cluster.as_current() {
        Some(cluster) => glomers_simulator::run(test, workload, cluster, progress),
        None => glomers_simulator::run(test, workload, &mut Foreign(cluster), progress),
    }
}

/// Nodes that run a program, none of them started.
pub fn cluster<'p>(program: &'p Program, nodes: &[String]) -> Box<dyn Cluster + 'p> {
    let mut cluster = glomers_processes::cluster(program, nodes);
    Box::new(Native { has_network: cluster.broker().is_some(), cluster })
}

/// Defines the methods that both `Cluster` traits have, as calls of the trait `$to` on the place `$inner`.
macro_rules! forward {
    ($to:ident, |$this:ident| $inner:expr) => {
        forward! { $to, |$this| $inner,
            start(node: usize, now_ns: u64);
            kill(node: usize);
            pause(node: usize, paused: bool);
            skew(node: usize, skew: Option<Skew>, now_ns: u64);
            swap(node: usize, again: bool, now_ns: u64);
            deliver(node: usize, now_ns: u64, message: Delivery<'_>);
            fire(node: usize, now_ns: u64);
            next_alarm_ns(node: usize) -> Option<u64>;
            drain(take: &mut dyn FnMut(usize, Output<'_>));
            wait(until_ns: u64) -> u64;
            written(node: usize) -> Written;
            stop() -> Vec<Log>;
            synced(node: usize, now_ns: u64, call: u64);
            start_timers(node: usize, now_ns: u64);
            choose_version(node: usize, is_upgraded: bool);
            end_input(node: usize);
            disk(node: usize) -> Option<&mut SimulatedDisk>;
            inspect(node: usize, now_ns: u64) -> Option<String>;
            dropped_reply(node: usize) -> Option<DroppedReply>;
        }

        fn trap_cause(&self, node: usize) -> Option<TrapCause> {
            let $this = self;
            $to::trap_cause(&$inner, node)
        }
    };
    ($to:ident, |$this:ident| $inner:expr, $($name:ident($($argument:ident: $type:ty),*) $(-> $result:ty)?;)*) => {$(
        fn $name(&mut self, $($argument: $type),*) $(-> $result)? {
            let $this = self;
            $to::$name(&mut $inner, $($argument),*)
        }
    )*};
}

/// Implements the released trait for one of the host's clusters that has no broker.
macro_rules! release {
    ($type:ty) => {
        impl Cluster for $type {
            forward!(Current, |this| *this);

            fn as_current(&mut self) -> Option<&mut dyn Current> {
                Some(self)
            }
        }
    };
}

release!(SimulatedCluster<'_>);
release!(ProgramCluster<'_>);
#[cfg(unix)]
release!(glomers_processes::Processes);

/// A cluster of native processes, which may have a broker.
struct Native<'a> {
    cluster: Box<dyn Current + 'a>,
    has_network: bool,
}

/// Defines methods that call the broker, if there is one.
macro_rules! forward_to_broker {
    ($($name:ident($($argument:ident: $type:ty)?);)*) => {$(
        fn $name(&mut self, $($argument: $type)?) {
            if let Some(broker) = self.cluster.broker() {
                broker.$name($($argument)?);
            }
        }
    )*};
}

impl Cluster for Native<'_> {
    forward!(Current, |this| *this.cluster);
    forward_to_broker! {
        cut(links: Option<&Links>);
        kill_servers(nodes: &[usize]);
        restart_servers(but: &[usize]);
        pause_servers(nodes: &[usize]);
        resume_servers(but: &[usize]);
        settle();
    }

    fn has_network(&self) -> bool {
        self.has_network
    }

    fn as_current(&mut self) -> Option<&mut dyn Current> {
        Some(&mut *self.cluster)
    }
}

/// A caller's implementation of the released trait.
struct Foreign<'a>(&'a mut dyn Cluster);

impl Current for Foreign<'_> {
    forward!(Cluster, |this| *this.0);

    fn broker(&mut self) -> Option<&mut dyn Broker> {
        Some(self)
    }
}

impl Broker for Foreign<'_> {
    fn carries_messages(&self) -> bool {
        self.0.has_network()
    }

    forward! { Cluster, |this| *this.0,
        cut(links: Option<&Links>);
        kill_servers(nodes: &[usize]);
        restart_servers(but: &[usize]);
        pause_servers(nodes: &[usize]);
        resume_servers(but: &[usize]);
        settle();
    }
}
