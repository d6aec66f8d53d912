//! See jobs.rs.

const glomers = @import("glomers");

const Node = @This();

unused: u8 = 0,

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

pub fn onStart(node: *Node, _: glomers.Context) !void {
    for ([_]u32{ 100, 700, 1200 }) |delay| _ = glomers.after(delay, node, worker);
}

fn worker(node: *Node) !void {
    glomers.uninterrupted(node, job, worker);
}

fn job(node: *Node) !void {
    glomers.send("n2", .{ .type = "begin" });
    glomers.after(9000, node, wake).cancel();
    _ = glomers.after(300, node, wake);
}

fn wake(node: *Node) !void {
    glomers.uninterrupted(node, ask, end);
}

fn ask(node: *Node) !void {
    glomers.call("n2", .{ .type = "ask" }, 1500, node, ignore);
}

fn ignore(_: *Node, _: glomers.Outcome) !void {}

fn end(_: *Node) !void {
    glomers.send("n2", .{ .type = "end" });
}

fn reply(request: glomers.Request) !void {
    request.reply(.{ .type = "work_ok" });
}

fn replyInJob(request: glomers.Request) !void {
    glomers.uninterrupted(request, reply, null);
}

fn sleepLong(node: *Node) !void {
    _ = glomers.after(3_600_000, node, end);
}

pub const on = struct {
    pub fn work(_: *Node, message: glomers.Message, _: struct {}) !void {
        _ = glomers.after(20, message.request, replyInJob);
    }

    pub fn stick(node: *Node, message: glomers.Message, _: struct {}) !void {
        glomers.uninterrupted(node, sleepLong, null); // stays open
        message.request.reply(.{ .type = "stick_ok" });
    }
};
