//! Exports `handover`, with which the host decides when a node is swapped, and starts its successor in steps.

const glomers = @import("glomers");
const Node = @import("plugin");

const abi = glomers.frame.abi;
const frame = glomers.frame;
const migrate = @import("migrate.zig");
const this = @import("this_node.zig");

/// Set by `prepare`.
var context: glomers.Context = undefined;
var is_initialized: bool = false;

// The host reads these results after the export has returned.
var saving: abi.Saving = undefined;
var works: abi.Works = undefined;

export fn @"glomers:node/handover@0.1.1#snapshot"() *const abi.Saving {
    frame.endEvent();
    saving = migrate.saving();
    return &saving;
}

export fn @"glomers:node/handover@0.1.1#pending"() *const abi.Works {
    frame.endEvent();
    const timers = frame.waiting_timers.by_id.values();
    const calls = frame.waiting_calls.by_id.values();
    // An empty list needs an address in memory too.
    const items = glomers.arena.alloc(abi.Work, timers.len + calls.len + 1) catch frame.exhausted();
    for (items[0..timers.len], timers) |*item, timer| item.* = workOf(timer, false);
    for (items[timers.len..][0..calls.len], calls) |*item, call| item.* = workOf(call, true);
    works = .{ .items = items.ptr, .count = items.len - 1 };
    return &works;
}

fn workOf(callback: anytype, is_calling: bool) abi.Work {
    return .{
        .name = .of(callback.name),
        .is_from_start = callback.is_from_start,
        .is_calling = is_calling,
        .request = .{ .is_there = callback.request != null, .id = callback.request orelse 0 },
    };
}

export fn @"glomers:node/handover@0.1.1#prepare"(
    node_id: [*]const u8,
    node_id_len: usize,
    node_ids: [*]const abi.String,
    node_count: usize,
    settings: [*]const abi.Setting,
    setting_count: usize,
    with_init: bool,
) *const abi.Started {
    defer frame.endEvent();
    frame.declareAssertions();
    context = this.contextOf(node_id[0..node_id_len], node_ids[0..node_count], settings[0..setting_count]);
    if (!with_init) return this.started(null);
    if (migrate.replaces_init) {
        return this.started("`migration.load` runs in place of `init`; declare `migration.restore` instead to run both");
    }
    Node.init(this.nodeFor(Node.init), context) catch |err| return this.started(@errorName(err));
    is_initialized = true;
    return this.started(null);
}

export fn @"glomers:node/handover@0.1.1#restore"(version: u32, bytes: [*]const u8, len: usize) *const abi.Started {
    defer frame.endEvent();
    if (version > Node.migration.version) return this.started(migrate.unknown(version));
    return this.started(migrate.read(context, version, .{ .text = bytes[0..len] }, is_initialized));
}

export fn @"glomers:node/handover@0.1.1#start"() *const abi.Started {
    defer frame.endEvent();
    return this.finishStart(context);
}

/// A panic always traps, and an error that a handler returns is a deliberate reply, so probation changes nothing.
export fn @"glomers:node/handover@0.1.1#set-probation"(_: bool) void {}
