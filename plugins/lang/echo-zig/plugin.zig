//! echo in Zig: sends back what each echo carries, byte for byte.

const glomers = @import("glomers");

const Node = @This();

answered: u64 = 0,

pub fn init(node: *Node, _: glomers.Context) !void {
    node.* = .{};
}

pub fn inspect(node: *const Node) glomers.Json {
    return .of(.{ .answered = node.answered });
}

pub const on = struct {
    pub fn echo(node: *Node, message: glomers.Message, body: struct { echo: glomers.Json }) !void {
        message.request.reply(.{ .type = "echo_ok", .echo = body.echo });
        node.answered += 1;
        glomers.reachable("an echo is answered", .{});
    }
};

pub const migration = struct {
    pub const version = 1;

    pub fn save(node: *const Node) !?u64 {
        return node.answered;
    }

    pub fn restore(node: *Node, _: glomers.Context, _: u32, state: glomers.Json) !void {
        node.answered = try state.parse(u64);
    }
};
