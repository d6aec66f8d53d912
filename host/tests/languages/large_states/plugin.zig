//! See large_states.rs.

const std = @import("std");

const glomers = @import("glomers");

const Node = @This();

entries: std.json.ArrayHashMap([]const u8) = .{},

pub fn init(node: *Node, _: glomers.Context) !void {
    node.* = .{};
}

pub const migration = struct {
    pub const version = 1;

    pub fn save(node: *const Node) !?Node {
        return node.*;
    }

    pub fn restore(node: *Node, _: glomers.Context, _: u32, state: glomers.Json) !void {
        try state.parseInto(node);
    }
};

pub const on = struct {
    pub fn grow(node: *Node, message: glomers.Message, _: struct {}) !void {
        const map = &node.entries.map;
        for (0..8192) |_| {
            const digits = try std.fmt.allocPrint(glomers.gpa, "{d:0>112}", .{map.count()});
            try map.put(glomers.gpa, digits[102..], digits);
        }
        message.request.reply(.{ .type = "grow_ok", .entries = map.count() });
    }
};
