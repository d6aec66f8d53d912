//! Everything before a node's event loop: it connects, joins the cluster, and waits as a standby if it is
//! replicated.

use std::net::TcpListener;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use async_nats::connection::State;
use async_nats::{Client, ConnectOptions, Event};
use glomers_protocol::file_name;
use glomers_runtime::guest::{self, Level, Origin};
use glomers_runtime::node::Node;
use glomers_stdio::process::{self, End, Process, Stop};
use tokio::sync::mpsc;

use super::crashes::Crashes;
use super::formats::Formats;
use super::replication::Active;
use super::{Inputs, Server, async_socket, wait_readable};
use crate::access::{Access, Events};
use crate::gateway::Gateway;
use crate::health::Health;
use crate::inbox::Inbox;
use crate::membership::{Membership, NodeList};
use crate::metrics::Metrics;
use crate::monitor::Monitor;
use crate::names::Names;
use crate::replica::{Replica, Standby, Stream, ensure_not_replicated};
use crate::requests::Requests;
use crate::services::{self, JetStream, Owner, Services};
use crate::wire::Wire;
use crate::{Member, Options, duplicates};

/// How often a disconnected node checks why it cannot connect.
const DIAGNOSIS_INTERVAL: Duration = Duration::from_secs(3);

/// The capacity of the queue of warnings from background tasks.
const MAX_WARNINGS: usize = 64;

/// What lasts as long as the process.
pub(crate) struct Host<'a> {
    plugin: &'a guest::Plugin,
    member: Member,
    options: Options,
    process: process::Options,
    stop: Stop,
    metrics: Metrics,
    http: Option<TcpListener>,
    replica: Option<Replica>,
    _gateway: Option<Gateway>,
}

impl<'a> Host<'a> {
    pub fn new(
        plugin: &'a guest::Plugin,
        member: Member,
        mut options: Options,
        process: process::Options,
    ) -> Result<Host<'a>> {
        let stop = Stop::on_signals()?;
        let replica = options
            .replicated
            .take()
            .map(|wasm| Replica::new(&member.node, &process, (plugin, &options.plugin.path), wasm));
        if let (None, Some(data)) = (&replica, &process.data.directory) {
            ensure_not_replicated(&data.join(file_name(&member.node)))?;
        }
        let listen =
            |address| TcpListener::bind(address).with_context(|| format!("cannot listen on {address}"));
        let (http, replica) = (options.http.as_ref().map(listen).transpose()?, replica.transpose()?);
        let subject = Names::new(&member.cluster).subject(&member.node).expect("a node has a subject");
        let start =
            |listen| Gateway::start(listen, &options.access, subject, process.timeouts.request_timeout);
        let gateway = options.listen.as_ref().map(start).transpose()?;
        if let Some(Gateway { address, .. }) = &gateway {
            process.log.write(
                &member.node,
                Level::Info,
                Origin::Host,
                &format!("taking requests at http://{address}/"),
            );
        }
        Ok(Host {
            plugin,
            member,
            options,
            process,
            stop,
            metrics: Metrics::new(),
            http,
            replica,
            _gateway: gateway,
        })
    }

    /// Runs a node until SIGTERM or SIGINT arrives, or its plugin cannot continue. Returns `None` if the process was deposed.
    pub async fn serve(&mut self) -> Result<Option<End>> {
        let Host { plugin, member, options, process, stop, metrics, http, replica, .. } = self;
        let outside = Vec::from_iter(options.outside.iter().map(|service| service.name.to_owned()));
        let start =
            |plugin: &_| process::start(plugin, process, Process::of_service(process, outside.clone()));
        let stopped = async_socket(stop.signals())?;
        let Some(mut node) = start(plugin) else { return Ok(Some(End::Trapped)) };
        let names = Names::new(&member.cluster);
        let connect_options = options.access.options()?;
        let named = connect_options.clone().name(format!("{} {}", member.cluster, member.node));
        let (client, mut events) = options.access.stay_connected_with(named).await?;
        let connection = (options.access.clone(), connect_options);
        let (mut file, health) = (options.plugin.clone(), Health::default());
        metrics.set_version(&file.version, None);
        if let Some(listener) = http {
            Monitor { client: client.clone(), metrics: metrics.clone(), health: health.clone() }
                .listen(listener)?;
        }
        tokio::select! {
            () = wait_readable(&stopped) => return Ok(Some(End::Finished)),
            () = first_connection(&mut node, &member.node, &connection, &mut events) => {}
        }
        let (warn, mut warnings) = mpsc::channel(MAX_WARNINGS);
        tokio::spawn(explain_disconnections(client.clone(), connection, warn.clone()));
        Membership::join(&client, member, health.clone(), warn.clone()).await?;
        let (list, data) =
            (NodeList::new(&member.nodes, &options.previous_nodes), process.data.directory.as_ref());
        let jetstream = JetStream::new(client.clone(), options.js_domain.clone());
        let folder = data.map(|data| data.join(file_name(&member.node)));
        if replica.is_none() {
            duplicates::ensure_unique(&client, &names, &member.node).await?;
            if folder.as_deref().map(NodeList::stored).transpose()?.is_some_and(|list| list.is_empty()) {
                Stream::new(jetstream.clone(), &names, &member.node).ensure_absent().await?;
            }
            data.iter().try_for_each(|data| list.record(data, &member.node))?;
        }
        metrics.connected();

        let mut active = None;
        if let Some(replica) = replica {
            let standby = Standby {
                jetstream: &jetstream,
                member,
                list: &list,
                process,
                file: &file,
                health: &health,
                metrics,
                warn: &warn,
            };
            let log = |text: &str| process.log.write(&member.node, Level::Warn, Origin::Host, text);
            let (gate, disk, chosen) = tokio::select! {
                () = wait_readable(&stopped) => return Ok(Some(End::Finished)),
                () = log_meanwhile(&mut events, &mut warnings, metrics, log) => unreachable!("it never ends"),
                claim = standby.take_over(replica) => claim?,
            };
            if chosen.version() != plugin.version() {
                let Some(other) = start(&chosen) else { return Ok(Some(End::Trapped)) };
                node = other;
                file.set_version(chosen.version().into());
            }
            node.environment().set_tracked_disk(disk);
            active = Some(Active { gate, versions: &mut replica.versions, recorded: None });
        }

        if let Err(warning) = services::check_version(&client) {
            node.log(Level::Warn, &warning);
        }
        let (unsubscribed, own) = (
            "cannot subscribe to the node's NATS subject",
            names.subject(&member.node).expect("a node has a subject"),
        );
        let subscribe = async |subject: String| client.subscribe(subject).await.context(unsubscribed);
        let messages = Inbox::of(
            &client,
            match &active {
                Some(active) => {
                    client.queue_subscribe(own, active.gate.queue_group()).await.context(unsubscribed)?
                }
                None => subscribe(own).await?,
            },
        );
        // This subscription comes first, so that it gets every request for which the server finds a subscriber.
        let format_requests = subscribe(names.status(&member.node)).await?;
        let (all_status, status) =
            (subscribe(names.all_status()).await?, subscribe(names.status(&member.node)).await?);
        let upgrade_requests = subscribe(names.upgrade(&member.node)).await?;
        duplicates::watch(&client, &names, (&member.node, active.is_some()), health.clone(), warn.clone())
            .await?;
        let owner = Owner { list: Some(list), folder, health: health.clone(), ..Owner::default() };
        let (services, service_replies) =
            Services::new(&jetstream, &member.cluster, &options.outside, metrics.clone(), &owner, &warn);
        let wire = Wire::new(client.clone(), names.clone(), &member.node, &member.nodes, metrics.clone());
        let mut server = Server {
            inputs: Inputs {
                messages,
                all_status,
                status,
                upgrade_requests,
                service_replies,
                events,
                warnings,
            },
            node,
            active,
            names,
            member: member.clone(),
            client,
            wire,
            requests: Requests::new(process.timeouts.request_timeout),
            has_called_clients: false,
            disk_loss: None,
            services,
            formats: Formats::default(),
            metrics: metrics.clone(),
            health,
            process,
            crashes: Crashes::default(),
            plugin: file,
            bundled: options.is_bundled.then(|| plugin.version().into()),
            last_swap: None,
            rejected_earlier: None,
            version_changed: None,
            upgrade_request: None,
            last_outcome: None,
            began: Instant::now(),
            connection_error: String::new(),
        };
        server.run(&stopped, format_requests).await
    }
}

/// Logs a standby's warnings, and counts its connections.
async fn log_meanwhile(
    events: &mut Events,
    warnings: &mut mpsc::Receiver<String>,
    metrics: &Metrics,
    log: impl Fn(&str),
) {
    loop {
        tokio::select! {
            Some(warning) = warnings.recv() => log(&warning),
            Some(event) = events.recv() => match event {
                Event::Connected => metrics.connected(),
                Event::Disconnected => log("lost the connection to the NATS server; connecting again"),
                _ => {}
            },
        }
    }
}

/// Waits for the first connection to a server, and logs each new reason why it fails.
async fn first_connection(
    node: &mut Node<Process>,
    name: &str,
    (access, options): &(Access, ConnectOptions),
    events: &mut Events,
) {
    let mut logged = String::new();
    while let Some(event) = events.recv().await {
        if let Event::Connected = event {
            return;
        }
        let text = event.to_string();
        if text != logged {
            // The event omits the cause, but a separate attempt to connect returns it.
            let reason = access.connect_once(options.clone()).await.err();
            let reason = reason.map_or_else(|| text.clone(), |error| format!("{error:#}"));
            node.log(Level::Warn, &format!("{name} is waiting for a NATS connection: {reason}"));
            logged = text;
        }
    }
}

/// Logs each new reason why reconnecting fails, such as an expired certificate. The client's events omit it,
/// but a separate attempt to connect returns it.
async fn explain_disconnections(
    client: Client,
    (access, options): (Access, ConnectOptions),
    warn: mpsc::Sender<String>,
) {
    let mut logged = None;
    loop {
        tokio::time::sleep(DIAGNOSIS_INTERVAL).await;
        let reason = match client.connection_state() {
            State::Connected => None,
            _ => access.connect_once(options.clone()).await.err().map(|error| format!("{error:#}")),
        };
        if let Some(text) = reason.clone().filter(|_| reason != logged) {
            let _ = warn.try_send(text);
        }
        logged = reason;
    }
}
