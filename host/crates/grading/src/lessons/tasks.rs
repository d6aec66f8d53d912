//! The task and the hints of each challenge. Loads and targets are not repeated here: they come from the
//! challenge.

use super::messages::{BROADCAST, COUNTER, ECHO, KAFKA, Request, Service, TRANSACTIONS, UNIQUE_IDS};
use crate::list::Challenge;

/// The task, the messages and the hints of one challenge.
pub(super) struct Lesson {
    pub id: &'static str,
    pub task: &'static str,
    pub requests: &'static [Request],
    /// The key-value service that the challenge offers.
    pub service: Option<Service>,
    /// The hints, ordered from the least revealing to the outline of a solution.
    pub hints: &'static [&'static str],
}

impl Lesson {
    pub fn of(challenge: &Challenge) -> &'static Lesson {
        LESSONS.iter().find(|lesson| lesson.id == challenge.id).expect("every challenge has a lesson")
    }
}

const LESSONS: &[Lesson] = &[
    Lesson {
        id: "1",
        task: "Write a node that returns each text that a client sends to it. This checks your setup and introduces \
               the protocol of all later challenges.",
        requests: ECHO,
        service: None,
        hints: &[
            "Standard output carries only messages. Write logs to standard error, and flush after each message.",
            "A reply swaps the request's `src` and `dest`, and its `in_reply_to` is the request's `msg_id`. A starter \
             does this for you, and also replies to `init`.",
            "Copy the `echo` field of the request into a body of type `echo_ok`.",
        ],
    },
    Lesson {
        id: "2",
        task: "Hand out IDs so that no two requests ever get the same one, whichever nodes they ask. Every node must \
               keep replying while it is cut off from the others.",
        requests: UNIQUE_IDS,
        service: None,
        hints: &[
            "A node that is cut off cannot ask which IDs are taken. What does it already know that makes it \
             different from every other node?",
            "A clock alone is not enough: two requests can arrive at the same instant, even on one node.",
            "Combine the node's name with a counter, with a separator between them. If handlers run concurrently, \
             increment and read the counter in one atomic step.",
        ],
    },
    Lesson {
        id: "3a",
        task: "Store the values that clients broadcast, and return all of them on each read. There are no other nodes \
               to inform yet.",
        requests: BROADCAST,
        service: None,
        hints: &[
            "The values can stay in memory, because nodes do not crash in these challenges.",
            "Keep a set of integers. If handlers run concurrently, protect it with a lock, and copy it for a read \
             while you hold the lock.",
        ],
    },
    Lesson {
        id: "3b",
        task: "Extend 3a to a cluster: a value that a client gives to one node must soon appear in the reads of every \
               node. Try to do it without sending a node's whole set in every message.",
        requests: BROADCAST,
        service: None,
        hints: &[
            "Nodes can send each other messages of any type, including types that you invent.",
            "If every node forwards everything that it receives, a value circulates forever. When can a node stop?",
            "When a value is new to the node, store it and send it to each neighbour except the sender. Do not \
             forward a value that the node already has.",
        ],
    },
    Lesson {
        id: "3c",
        task: "Make the broadcast of 3b survive network partitions. Nodes may lag behind while they are cut off, but \
               after the network heals, every node must return every value that was acknowledged to a client.",
        requests: BROADCAST,
        service: None,
        hints: &[
            "A partition drops messages silently, and they do not arrive later. How can a sender find out whether a \
             value has arrived?",
            "Have the receiver acknowledge, and send again when no acknowledgement comes. The acknowledgement can be \
             lost too, so receiving a value twice must be harmless.",
            "A partition can last longer than a client waits. Reply to the client first, retry in the background \
             without a limit on attempts, and never hold a lock while you wait for another node.",
            "For each peer, keep the set of values that it has not acknowledged. On a timer, send each peer its set \
             in one request. When the reply arrives, remove the values of that request, and only those.",
        ],
    },
    Lesson {
        id: "3d",
        task: "Make the broadcast of 3c efficient in a larger cluster with a slow network. Values must spread quickly \
               and with few messages, and must still survive partitions.",
        requests: BROADCAST,
        service: None,
        hints: &[
            "Divide the latency targets by the network's latency. That is how many hops a value can take. How many \
             does it need from one corner of the suggested grid to the opposite one?",
            "You may ignore the suggested topology. Every node has the same list of nodes from `init`, so all of them \
             can compute a better one. Each cycle in it delivers values twice.",
            "Use a very shallow tree, such as one hub that is connected to all other nodes. Any value then arrives \
             within two hops. Keep the retries of 3c, but wait longer than a round trip before you send again.",
        ],
    },
    Lesson {
        id: "3e",
        task: "Trade latency for traffic: compared with 3d, values may take longer to spread, but nodes must exchange \
               fewer messages. Values must still survive partitions.",
        requests: BROADCAST,
        service: None,
        hints: &[
            "The target counts messages, not their size.",
            "Collect new values for a while, and send them together. The number of messages then depends on the \
             interval and the number of links, and no longer on the load.",
            "Keep the shallow tree of 3d. On a timer, send each neighbour one batch of its unacknowledged values, and \
             skip empty batches. A value can wait one interval at each hop, so choose the interval such that \
             hops * (interval + latency) stays below the targets.",
        ],
    },
    Lesson {
        id: "4",
        task: "Build one counter that clients can increase and read through any node. Reads may lag during the test, \
               but the final read on every node must include each acknowledged delta exactly once. The intended \
               solution keeps its state in the seq-kv service, not in the nodes.",
        requests: COUNTER,
        service: Some(Service::SeqKv),
        hints: &[
            "Two handlers read the same value, add their deltas and write the results. What happens to the first \
             delta?",
            "Update with `cas`, and start again from the read if it fails with error 22. One key for each node reduces \
             conflicts; a read then adds up all the keys.",
            "If final reads are slightly too low, they are stale. seq-kv may serve a node an old state for as long as \
             that node changes nothing.",
            "seq-kv never serves a node a state older than the node's own last change. Before you read the counter, \
             write a value that was never written before to a separate key.",
        ],
    },
    Lesson {
        id: "5a",
        task: "Build a store of append-only logs, one for each key, in the style of Kafka. Clients append messages, \
               poll them by offset, and record how far they have read. No acknowledged message may be lost or \
               skipped, and an offset must always refer to the same message.",
        requests: KAFKA,
        service: None,
        hints: &[
            "Logs are independent of each other, so each key can have its own offsets. Committing an offset does not \
             change what a poll returns.",
            "Several clients use the node at once. Choosing an offset and storing the message must be one atomic step.",
            "Keep a list for each key, and use a message's index as its offset. A poll returns the list from the \
             requested index, which may be past the end. Keep the committed offsets in a second map.",
        ],
    },
    Lesson {
        id: "5b",
        task: "Serve the logs of 5a from several nodes. A client may send to a log or poll it through any node, so the \
               nodes must agree on each log. They can share state through the lin-kv service.",
        requests: KAFKA,
        service: Some(Service::LinKv),
        hints: &[
            "Two nodes append to one log at the same time. What keeps them from choosing the same offset?",
            "Claim an offset with `cas`, and try again after error 22. If claiming the offset and storing the message \
             are separate steps, a poll can find a hole. It must stop there, or it skips that message.",
            "The simplest design stores each log as one list in lin-kv. `send` reads the list and replaces it with a \
             longer one by `cas`, and `poll` reads it. Store the committed offsets under separate keys.",
        ],
    },
    Lesson {
        id: "5c",
        task: "Make the logs of 5b cheaper without weakening their guarantees. The challenge is open-ended: reduce the \
               messages per operation and the latency, and compare them with your results for 5b.",
        requests: KAFKA,
        service: Some(Service::LinKv),
        hints: &[
            "Each call to lin-kv costs two messages, and a failed `cas` wastes a whole attempt. Count the calls that \
             one `send` and one `poll` make.",
            "A stored message never changes, so a node can cache it. And a log with only one writer has no conflicts.",
            "Give each key an owner, chosen by a hash that is the same on all nodes. The owner keeps the log and \
             assigns its offsets. Other nodes forward requests to it, with all of a poll's keys in one message.",
        ],
    },
    Lesson {
        id: "6a",
        task: "Build a key-value store that runs transactions, each a list of reads and writes. Keys and values are \
               integers. Every transaction must succeed.",
        requests: TRANSACTIONS,
        service: None,
        hints: &[
            "A read must see the earlier writes of its own transaction.",
            "Keep one map, and hold one lock for the whole transaction. Go through the operations in order, and \
             replace the null of each read with the key's current value.",
        ],
    },
    Lesson {
        id: "6b",
        task: "Replicate the store of 6a across nodes, and keep every node available during partitions. The isolation \
               level is read uncommitted, which forbids dirty writes (G0): if one transaction overwrites another on \
               one key, the order must not be the opposite on another key.",
        requests: TRANSACTIONS,
        service: None,
        hints: &[
            "A node that waits for another node cannot reply during a partition. Which work can wait until after the \
             reply?",
            "Run each transaction locally, and replicate its writes in the background, with retries as in 3c. Nodes \
             then receive writes in different orders, and need a rule for which one wins.",
            "Give all writes of a transaction one version: a Lamport clock, with the node's name to break ties. \
             Apply a replicated write only if its version is higher than the key's current one.",
        ],
    },
    Lesson {
        id: "6c",
        task: "Raise the isolation level of 6b to read committed, and stay available. Besides dirty writes, it forbids \
               reading from an aborted transaction (G1a), reading a value that its own transaction later overwrote \
               (G1b), and cycles of transactions that read or overwrite each other's writes (G1c).",
        requests: TRANSACTIONS,
        service: None,
        hints: &[
            "A transaction can write one key twice. Can any other transaction see the first value, on this node or \
             on another?",
            "Publish writes only when their transaction is complete, and only the last write to each key. If you never \
             abort, G1a cannot occur.",
            "Run the transaction under one lock, and send its final writes in one message with one version, as in 6b. \
             The receiver applies the whole message under its lock, and advances its clock past that version.",
        ],
    },
];
