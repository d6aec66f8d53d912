//! The command groups of the top-level help, and each command's examples and common flags.

/// The commands by task, in the order in which a new user needs them.
pub(super) const GROUPS: [(&str, &[&str]); 5] = [
    ("Write a node", &["new", "build", "dev", "shell", "converse", "inspect"]),
    ("Find bugs", &["test", "hunt", "challenges", "check"]),
    ("Explain a failure", &["report", "shrink", "why", "debug", "runs"]),
    ("Run a real cluster", &["serve", "call", "cluster"]),
    ("Set up", &["doctor", "toolchains", "completions", "man"]),
];

/// What an example does, and its command line.
pub(super) type Example = (&'static str, &'static str);

/// The layout of one command's help.
pub(super) struct Page {
    /// The words after `host`, such as `cluster status`. Empty for the top level.
    pub command: &'static str,
    pub examples: &'static [Example],
    /// The long names of the flags that `-h` lists, in order. `None` lists all flags.
    pub common: Option<&'static [&'static str]>,
    /// Flags that the command shares with another one, but rejects or ignores.
    pub hidden: &'static [&'static str],
}

impl Page {
    const fn new(command: &'static str, examples: &'static [Example]) -> Page {
        Page { command, examples, common: None, hidden: &[] }
    }

    const fn common(self, flags: &'static [&'static str]) -> Page {
        Page { common: Some(flags), ..self }
    }

    const fn hidden(self, flags: &'static [&'static str]) -> Page {
        Page { hidden: flags, ..self }
    }
}

#[rustfmt::skip]
pub(super) const PAGES: &[Page] = &[
    Page::new("", &[
        ("Create a plugin",
            "host new my-node"),
        ("In its directory, run a simulated cluster that swaps after each save",
            "host shell"),
        ("Run one real node that swaps after each save",
            "host --plugin . --watch"),
        ("Test the bundled broadcast plugin under network partitions",
            "host test -w broadcast --plugin broadcast --nemesis partition"),
        ("Grade the Gossip Glomers solutions in this repository",
            "host challenges"),
        ("Run one node, as Maelstrom does",
            "host --plugin broadcast"),
    ])
    .common(&["plugin"]),

    Page::new("new", &[
        ("Start a Gossip Glomers challenge in Go", "host new --challenge 3c --lang go"),
        ("Start it as a Rust plugin", "host new --challenge 3c --lang rust --plugin"),
        ("Create a plugin, in Rust if it is installed", "host new my-node"),
        ("Create a Go plugin", "host new my-node --lang go"),
        ("Update the SDK of the project in this directory", "host new ."),
        ("Create a workload", "host new my-workload --workload"),
        ("Describe the Go server in this directory", "host new --server http"),
    ]),
    Page::new("build", &[
        ("Build the plugin in the working directory", "host build"),
        ("Build the plugin in another directory", "host build my-node"),
    ]),
    Page::new("dev", &[
        ("Run the tests in host.toml after every change", "host dev"),
        ("Test a module whenever your compiler writes it", "host dev node.wasm -w echo"),
        ("Grade challenge 3c after every change", "host dev 3c"),
        ("Run a workload on an existing program", "host dev -w broadcast --program ./cmd/broadcast"),
        ("Add flags to every test", "host dev -- --node-count 3 --nemesis partition"),
    ]),
    Page::new("shell", &[
        ("Run the project in this directory, and swap after each save", "host shell"),
        ("Run your solution to challenge 3c", "host shell 3c"),
        ("Try a bundled plugin", "host shell -w g-counter --plugin g-counter"),
    ])
    .common(&["workload", "plugin", "node-count", "latency", "set", "seed"])
    .hidden(glomers_campaign::shell::UNSUPPORTED_FLAGS),
    Page::new("converse", &[
        ("Check a plugin against a transcript", "host converse conversation.txt --plugin my-node"),
    ]),
    Page::new("inspect", &[
        ("Check a plugin that you built", "host inspect plugins/my-node.wasm"),
        ("List the options of a workload", "host inspect lock-workload"),
    ]),

    Page::new("test", &[
        ("Test a plugin under partitions and crashes, on 100 seeds",
            "host test -w lin-kv --plugin lin-kv --nemesis partition,kill --seeds 100"),
        ("Test an existing Maelstrom program in the simulator",
            "host test -w broadcast --program ./cmd/broadcast --latency 100"),
        ("Replay the most recent run",
            "host test --schedule store/latest/schedule.json"),
    ])
    .common(&[
        "workload", "plugin", "program", "bin", "node-count", "rate", "time-limit", "latency", "nemesis", "set",
        "seed", "seeds", "schedule", "shrink", "trace", "open", "json",
    ]),
    Page::new("hunt", &[
        ("Search a plugin for bugs for ten minutes",
            "host hunt -w lin-kv --plugin lin-kv --for 10m"),
        ("Search an existing Maelstrom program, and stop at the first bug",
            "host hunt -w broadcast --program ./cmd/broadcast --first"),
        ("In CI, continue the previous search and write a JUnit report",
            "host hunt -w lin-kv --plugin lin-kv --corpus corpus --junit hunt.xml"),
    ])
    .common(&[
        "workload", "plugin", "program", "for", "runs", "first", "jobs", "corpus", "nemesis", "node-count", "set",
        "vary", "invariant", "seed", "junit",
    ])
    .hidden(&[
        "bin", "real-time", "on", "nats", "nats-servers", "schedule", "seeds", "test-count", "check-determinism",
        "no-shrink", "open", "log-stderr", "log-net-send", "log-net-recv", "trace", "from", "to", "type", "trace-node",
        "target",
    ]),
    Page::new("challenges", &[
        ("Find and grade all solutions in this repository", "host challenges"),
        ("Read the task of challenge 3c", "host challenges 3c --explain"),
        ("Grade one program, on 20 more seeds", "host challenges 3c --program ./cmd/broadcast --seeds 20"),
        ("Grade a native executable in real time", "host challenges 3c --bin ./node"),
    ]),
    Page::new("check", &[
        ("Check a stored run again", "host check store/latest"),
        ("Check a Jepsen history for linearizability", "host check -w cas-register history.edn"),
        ("Check transactions for snapshot isolation",
            "host check -w list-append --consistency-models snapshot-isolation h.edn"),
    ])
    .common(&["workload", "consistency-models", "independent", "json"]),

    Page::new("report", &[
        ("Open the report of the most recent run", "host report store/latest --open"),
        ("Print the messages of two nodes", "host report store/latest --trace --node n1,n2"),
        ("Check a Jepsen history and write its report", "host report -w bank history.edn -o bank.html"),
    ])
    .common(&["open", "output", "file", "trace", "node", "type", "from", "to", "workload"]),
    Page::new("shrink", &[
        ("Shrink the most recent run", "host shrink store/latest"),
        ("Allow more time", "host shrink store/latest --budget 5m"),
    ]),
    Page::new("why", &[
        ("Explain the failure of the most recent run", "host why store/latest"),
    ]),
    Page::new("debug", &[
        ("Debug the most recent run", "host debug store/latest"),
        ("Debug a scenario", "host debug scenario.json"),
    ]),
    Page::new("runs", &[
        ("List the runs in ./store", "host runs"),
        ("Delete all but the ten most recent runs", "host runs --keep 10"),
    ]),

    Page::new("serve", &[
        ("Run the first of three nodes, with a persistent disk",
            "host serve --plugin lin-kv --node n1 --nodes n1,n2,n3 --data /var/lib/glomers"),
        ("Browse the stored runs", "host serve --port 8080"),
    ])
    .common(&["plugin", "node", "nodes", "nats", "cluster", "data", "replicated", "listen", "service", "http", "port", "store"]),
    Page::new("call", &[
        ("Write a key through node n1", r#"host call n1 '{"type":"write","key":1,"value":2}'"#),
        ("Read it through node n2", r#"host call n2 '{"type":"read","key":1}'"#),
    ])
    .common(&["timeout", "nats", "cluster"]),
    Page::new("cluster", &[
        ("List the nodes of the cluster", "host cluster status"),
    ]),
    Page::new("cluster status", &[
        ("List the nodes of the cluster named staging", "host cluster status --cluster staging"),
    ])
    .common(&["json", "nats", "cluster"]),
    Page::new("cluster upgrade", &[
        ("Check that each node could swap to its plugin file", "host cluster upgrade --check"),
        ("Swap each node in turn, and watch it for a minute", "host cluster upgrade --watch-for 1m"),
    ])
    .common(&["watch-for", "check", "force", "nats", "cluster"]),
    Page::new("cluster export", &[
        ("Back up a node while it runs", "host cluster export --node seats --data /backup/monday"),
    ])
    .common(&["node", "data", "nats", "cluster"]),
    Page::new("cluster import", &[
        ("Restore that backup", "host cluster import --node seats --data /backup/monday"),
    ])
    .common(&["node", "data", "nats", "cluster"]),

    Page::new("doctor", &[
        ("Check this installation", "host doctor"),
    ]),
    Page::new("toolchains", &[
        ("List the tools that each language needs", "host toolchains"),
        ("Install the missing tools for Go", "host toolchains go --install"),
    ]),
    Page::new("completions", &[
        ("Save a Bash script, to `source` from ~/.bashrc", "host completions bash > completions.bash"),
    ]),
    Page::new("man", &[
        ("Install the man pages for the current user", "host man ~/.local/share/man/man1"),
    ]),
];
