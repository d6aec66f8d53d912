//! See malformed.rs.

const glomers = @import("glomers");

const Node = @This();

count: u64 = 0,
total: i64 = 0,

pub fn init(node: *Node, _: glomers.Context) !void {
    node.* = .{};
}

pub const on = struct {
    pub fn add(node: *Node, message: glomers.Message, body: struct { n: ?i64 = null }) !void {
        node.count += 1;
        if (body.n.? < 0) @panic("no amount");
        node.total += body.n.?;
        message.request.reply(.{ .type = "add_ok", .count = node.count, .total = node.total });
    }
};
