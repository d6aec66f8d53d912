//! broadcast in Zig: a node that hears a value for the first time tells all its neighbours, each of them again and again
//! until it acknowledges. So an acknowledged value reaches every node that stays alive, through partitions and loss.
//!
//! The same algorithm as plugins/broadcast-flood, which says what it costs, and the same state, so the two can be swapped.

const std = @import("std");

const glomers = @import("glomers");

const Node = @This();

const patience_ms = 1000;

id: []const u8 = "",
/// All other nodes until the topology comes.
neighbours: std.ArrayList([]const u8) = .empty,
/// Each value once, in the order in which they came.
values: std.array_hash_map.Auto(i64, void) = .empty,
/// The values that a neighbour has not acknowledged.
untold: std.ArrayList(Untold) = .empty,

/// A neighbour and a value.
const Untold = struct { []const u8, i64 };

pub fn init(node: *Node, context: glomers.Context) !void {
    node.* = .{ .id = context.node_id };
    for (context.node_ids) |name| {
        if (!std.mem.eql(u8, name, node.id)) try node.neighbours.append(glomers.gpa, name);
    }
}

pub fn onStart(node: *Node, _: glomers.Context) !void {
    for (node.untold.items) |untold| tell(.{ .node = node, .untold = untold });
}

pub fn inspect(node: *const Node) glomers.Json {
    return .of(.{
        .values = node.values.count(),
        .neighbours = node.neighbours.items,
        .unacknowledged = node.untold.items.len,
    });
}

pub const on = struct {
    const Topology = std.json.ArrayHashMap([]const []const u8);

    pub fn topology(node: *Node, message: glomers.Message, body: struct { topology: Topology }) !void {
        node.neighbours.clearRetainingCapacity();
        for (body.topology.map.get(node.id) orelse &.{}) |name| {
            // A node that is still being told may no longer be a neighbour, so names are never freed.
            try node.neighbours.append(glomers.gpa, try glomers.gpa.dupe(u8, name));
        }
        message.request.reply(.{ .type = "topology_ok" });
    }

    pub fn broadcast(node: *Node, message: glomers.Message, body: struct { message: glomers.Json }) !void {
        // std.json would also convert "5" and 5.0 to an integer.
        const value = std.fmt.parseInt(i64, body.message.text, 10) catch
            return message.request.fail(.{ .code = .malformed_request, .text = "`message` must be a 64-bit integer" });
        const entry = try node.values.getOrPut(glomers.gpa, value);
        if (!entry.found_existing) {
            for (node.neighbours.items) |neighbour| {
                glomers.always(!std.mem.eql(u8, neighbour, node.id), "a node tells others, not itself", .{});
                if (std.mem.eql(u8, neighbour, message.src)) continue;
                try node.untold.append(glomers.gpa, .{ neighbour, value });
                tell(.{ .node = node, .untold = .{ neighbour, value } });
            }
        }
        message.request.reply(.{ .type = "broadcast_ok" });
    }

    pub fn read(node: *Node, message: glomers.Message, _: struct {}) !void {
        message.request.reply(.{ .type = "read_ok", .messages = node.values.keys() });
    }
};

/// One value on its way to one neighbour.
const Telling = struct { node: *Node, untold: Untold };

fn tell(telling: Telling) void {
    const neighbour, const value = telling.untold;
    glomers.call(neighbour, .{ .type = "broadcast", .message = value }, patience_ms, telling, onTold);
}

fn onTold(telling: Telling, outcome: glomers.Outcome) !void {
    glomers.sometimes(outcome == .failed, "a value has to be told again", .{});
    if (outcome == .failed) return tell(telling);
    for (telling.node.untold.items, 0..) |untold, index| {
        if (untold[1] != telling.untold[1] or !std.mem.eql(u8, untold[0], telling.untold[0])) continue;
        _ = telling.node.untold.swapRemove(index);
        return;
    }
}

pub const migration = struct {
    pub const version = 1;

    const Saved = struct { values: []const i64, neighbours: []const []const u8, untold: []const Untold };

    pub fn save(node: *const Node) !?Saved {
        return .{ .values = node.values.keys(), .neighbours = node.neighbours.items, .untold = node.untold.items };
    }

    pub fn restore(node: *Node, context: glomers.Context, _: u32, state: glomers.Json) !void {
        const saved = try state.parse(Saved);
        node.id = context.node_id;
        node.neighbours.clearRetainingCapacity();
        for (saved.values) |value| try node.values.put(glomers.gpa, value, {});
        try node.neighbours.appendSlice(glomers.gpa, saved.neighbours);
        try node.untold.appendSlice(glomers.gpa, saved.untold);
    }
};
