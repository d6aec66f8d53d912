//! This node, and how the host starts it.

const glomers = @import("glomers");
const Node = @import("plugin");

const abi = glomers.frame.abi;

pub var node: Node = undefined;

/// The node as a method takes it: itself or a pointer, as with `node.method()`.
pub inline fn nodeFor(comptime method: anytype) if (takesValue(method)) Node else *Node {
    return if (comptime takesValue(method)) node else &node;
}

fn takesValue(comptime method: anytype) bool {
    return @typeInfo(@TypeOf(method)).@"fn".param_types[0] == Node;
}

/// The result of a start that succeeded, or failed for a reason.
pub fn started(failure: ?[]const u8) *const abi.Started {
    const of = struct {
        var result: abi.Started = undefined;
    };
    of.result = .{ .is_error = failure != null, .reason = .of(failure orelse "") };
    return &of.result;
}

/// Runs the start hook after `init` or `load`, and returns the result of the start.
pub fn finishStart(context: glomers.Context) *const abi.Started {
    if (!@hasDecl(Node, "onStart")) return started(null);
    glomers.frame.is_from_start.* = true;
    defer glomers.frame.is_from_start.* = false;
    @call(.never_inline, Node.onStart, .{ &node, context }) catch |err| return started(@errorName(err));
    return started(null);
}

/// A copy that lives as long as the node.
pub fn contextOf(node_id: []const u8, node_ids: []const abi.String, settings: []const abi.Setting) glomers.Context {
    return copyContext(node_id, node_ids, settings) catch glomers.frame.exhausted();
}

fn copyContext(node_id: []const u8, node_ids: []const abi.String, settings: []const abi.Setting) !glomers.Context {
    const gpa = glomers.gpa;
    const names = try gpa.alloc([]const u8, node_ids.len);
    for (names, node_ids) |*name, string| name.* = try gpa.dupe(u8, string.slice());
    const pairs = try gpa.alloc(glomers.Context.Setting, settings.len);
    for (pairs, settings) |*pair, setting| {
        pair.* = .{ .key = try gpa.dupe(u8, setting.key.slice()), .value = try gpa.dupe(u8, setting.value.slice()) };
    }
    return .{ .node_id = try gpa.dupe(u8, node_id), .node_ids = names, .settings = pairs };
}
