//! {{name}}: an echo node. Describe your algorithm and its guarantees here.

const std = @import("std");

const glomers = @import("glomers");

/// This file is the node's struct, and its fields are the node's state.
const Node = @This();

heard: u64 = 0,

pub fn init(node: *Node, context: glomers.Context) !void {
    node.* = .{};
    std.log.info("{s} is one of {d} nodes", .{ context.node_id, context.node_ids.len });
}

/// The start hook also runs after each hot swap. Start timers and other background work here.
pub fn onStart(_: *Node, _: glomers.Context) !void {}

/// The state that reports, invariants and tests see.
pub fn inspect(node: *const Node) glomers.Json {
    return .of(.{ .heard = node.heard });
}

/// A hot swap passes the state to the new plugin. Give each field that you add a default, and list it in `Saved`, `save` and
/// `restore`. To rename or remove one, increase the version and convert the older one in `restore`.
pub const migration = struct {
    pub const version = 1;

    const Saved = struct { heard: u64 };

    pub fn save(node: *const Node) !?Saved {
        return .{ .heard = node.heard };
    }

    pub fn restore(node: *Node, _: glomers.Context, saved_version: u32, state: glomers.Json) !void {
        if (saved_version != version) return error.UnknownVersion;
        // A field that the old version lacks keeps its value from `init`.
        var saved = (try save(node)).?;
        try state.parseInto(&saved);
        node.heard = saved.heard;
    }
};

/// Add one function for each message type. Calls, timers and the key-value services take callbacks.
pub const on = struct {
    pub fn echo(node: *Node, message: glomers.Message, body: struct { echo: glomers.Json }) !void {
        node.heard += 1;
        glomers.sometimes(node.heard > 1, "a node hears more than one echo", .{});
        message.request.reply(.{ .type = "echo_ok", .echo = body.echo });
    }

    pub fn count(node: *Node, message: glomers.Message, _: struct {}) !void {
        node.heard += 1;
        message.request.reply(.{ .type = "count_ok", .count = node.heard });
    }
};
