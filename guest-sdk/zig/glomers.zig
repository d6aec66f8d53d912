//! Write a node of a distributed system in Zig. The file plugin.zig is the node: its fields are what the node remembers,
//! `on` holds a function for each type of message, and callbacks take what comes back later.
//!
//!     const glomers = @import("glomers");
//!     const Node = @This();
//!
//!     heard: u64 = 0,
//!
//!     pub fn init(node: *Node, _: glomers.Context) !void {
//!         node.* = .{};
//!     }
//!
//!     pub const on = struct {
//!         pub fn echo(node: *Node, message: glomers.Message, body: struct { echo: glomers.Json }) !void {
//!             node.heard += 1;
//!             message.request.reply(.{ .type = "echo_ok", .echo = body.echo });
//!         }
//!     };
//!
//! The third parameter of a handler is what `std.json` reads of the body; a body that does not fit is refused with error
//! 12, a type of message without a handler with error 10. An error that a handler returns answers the request: one of
//! Maelstrom's (`error.PreconditionFailed` and so on, see `Code`) with its code, any other with 13, crash.
//!
//! The host delivers one event at a time: a handler is never interrupted, and nothing blocks. What a handler or a callback
//! is given lies in `arena` and is gone when the event is over; the node itself stays where it is. Log with `std.log`. A
//! panic ends the node: safety checks are on.
//!
//! A client waits 5 s for an answer and must not be sent one after that. So the host forgets a request after 4.9 s (`host
//! --request-timeout`), drops later answers, and calls this if it is declared: the node can drop what it keeps for the
//! request. A handler that may take that long should answer earlier, with the code `timeout` if the outcome is not known;
//! `after` tells it when.
//!
//!     pub fn expired(node: *Node, request: glomers.Request) void {
//!         _ = node.waiting.swapRemove(request.id.?);
//!     }
//!
//! The start hook runs after `init`, and again in the new version after each hot swap, so it must not reset the
//! state. Start background work there. A swap drops its callbacks and theirs, so keep their data in the state.
//!
//!     pub fn onStart(node: *Node, _: glomers.Context) !void {
//!         _ = glomers.after(200, node, gossip);
//!     }
//!
//! What `inspect` returns, if it is declared, is shown to people and tests (`host converse`, `host test`), best an object:
//!
//!     pub fn inspect(node: *const Node) glomers.Json {
//!         return .of(.{ .heard = node.heard });
//!     }
//!
//! What a node must not forget when it crashes belongs on its `disk`.
//!
//! What is true of the algorithm can be asserted; `host test` reports what is broken, and what never happens but should:
//!
//!     glomers.always(value >= node.last_known, "the counter never shrinks", .{ .value = value });
//!     glomers.sometimes(is_late, "an answer comes late", .{});
//!
//! A plugin can be swapped while its node runs, for a new version or for another plugin that can read its state, if it
//! declares how:
//!
//!     pub const migration = struct {
//!         /// To be increased whenever the form of the state changes. `restore` gets none that is newer.
//!         pub const version = 1;
//!
//!         /// What a successor has to know. Changes nothing and sends nothing. Null postpones the swap, even a forced one.
//!         pub fn save(node: *const Node) !?State {
//!             return node.state;
//!         }
//!
//!         /// Replaces the state. After an error the predecessor keeps running. It must convert or refuse an older
//!         /// version: the host trusts the result. The node can keep what it parses here.
//!         pub fn restore(node: *Node, _: glomers.Context, saved_version: u32, state: glomers.Json) !void {
//!             if (saved_version != version) return error.UnknownVersion;
//!             try state.parseInto(&node.state);
//!         }
//!     };
//!
//! A swap keeps the state, and drops every callback. The host waits for those that would lose work which the state and the
//! start hook do not bring back, and names their functions. Requests that wait for an answer stay open: the state may contain
//! their ids.
//!
//! The new version runs `init` without effects, then `restore`, then the start hook. A field that `restore` does not set
//! keeps its value from `init`. The host skips `init` if it cannot repeat it, so each field of the node needs a default.
//! Alternatively, declare `load` with the parameters of `restore`. It runs in place of `init` and must set the whole node; the
//! host warns that it skips `init`.

const std = @import("std");

const assertions = @import("assertions.zig");
const contract = @import("contract.zig");
const jobs = @import("job.zig");
const memory = @import("memory.zig");
const Waiting = @import("waiting.zig").Waiting;

pub const Json = @import("json.zig").Json;
pub const disk = @import("disk.zig");

/// For what a node remembers. Running out of memory ends the node, so nothing here returns error.OutOfMemory.
pub const gpa = memory.gpa;

/// For what is needed until the event is over.
pub const arena = memory.arena;

/// What a node learns when it starts. Lives as long as the node.
pub const Context = struct {
    node_id: []const u8,
    /// All nodes, this one included, in the same order everywhere.
    node_ids: []const []const u8,
    /// `--set key=value`, in the order given.
    settings: []const Setting,

    pub const Setting = struct { key: []const u8, value: []const u8 };
};

/// A message as it came in.
pub const Message = struct {
    src: []const u8,
    request: Request,
    body: Json,
};

/// A request, or a message that wants no answer. May be kept and answered in a later event. Only the first answer counts.
pub const Request = struct {
    id: ?u64,

    pub fn reply(request: Request, body: anytype) void {
        const text = Json.of(body).text;
        if (request.id) |id| contract.reply(id, text.ptr, text.len);
    }

    pub fn fail(request: Request, failure: Failure) void {
        const text = failure.text;
        if (request.id) |id| contract.fail(id, @backingInt(failure.code), contract.address(text), text.len);
    }
};

/// Maelstrom's errors. 0, 13 and codes from 1000 on leave open whether anything happened.
pub const Code = enum(u32) {
    timeout = 0,
    node_not_found = 1,
    not_supported = 10,
    temporarily_unavailable = 11,
    malformed_request = 12,
    crash = 13,
    abort = 14,
    key_does_not_exist = 20,
    key_already_exists = 21,
    precondition_failed = 22,
    txn_conflict = 30,
    _,
};

pub const Failure = struct { code: Code, text: []const u8 = "" };

/// What became of a call: a body, or the value that was read; or else a failure.
pub const Outcome = union(enum) { ok: Json, failed: Failure };

/// Sends a message that expects no answer, and may be lost.
pub fn send(dest: []const u8, body: anytype) void {
    const text = Json.of(body).text;
    contract.send(contract.address(dest), dest.len, text.ptr, text.len);
}

/// Sends a request to a node or a service. Its outcome comes in a later event, exactly once, and is passed to `then`
/// with the context, of which a copy is kept. No answer in time is a failure with the code `timeout`.
pub fn call(
    dest: []const u8,
    body: anytype,
    timeout_ms: u32,
    context: anytype,
    comptime then: fn (@TypeOf(context), Outcome) anyerror!void,
) void {
    const text = Json.of(body).text;
    const id = contract.call(contract.address(dest), dest.len, text.ptr, text.len, timeout_ms);
    calls.add(id, context, then);
}

/// A key-value service. Keys and values are anything that `std.json` can write.
pub const Store = enum(u32) {
    linearizable,
    sequential,
    last_write_wins,

    pub fn read(
        store: Store,
        key: anytype,
        timeout_ms: u32,
        context: anytype,
        comptime then: fn (@TypeOf(context), Outcome) anyerror!void,
    ) void {
        const name = Json.of(key).text;
        calls.add(contract.read(@backingInt(store), name.ptr, name.len, timeout_ms), context, then);
    }

    pub fn write(
        store: Store,
        key: anytype,
        value: anytype,
        timeout_ms: u32,
        context: anytype,
        comptime then: fn (@TypeOf(context), Outcome) anyerror!void,
    ) void {
        const name = Json.of(key).text;
        const text = Json.of(value).text;
        const id = contract.write(@backingInt(store), name.ptr, name.len, text.ptr, text.len, timeout_ms);
        calls.add(id, context, then);
    }

    /// Sets a key to `change.to` if it holds `change.from`, or if it does not exist and `change.create` is true.
    pub fn cas(
        store: Store,
        key: anytype,
        change: anytype,
        timeout_ms: u32,
        context: anytype,
        comptime then: fn (@TypeOf(context), Outcome) anyerror!void,
    ) void {
        const name = Json.of(key).text;
        const from = Json.of(change.from).text;
        const to = Json.of(change.to).text;
        const id = contract.cas(
            @backingInt(store),
            name.ptr,
            name.len,
            from.ptr,
            from.len,
            to.ptr,
            to.len,
            change.create,
            timeout_ms,
        );
        calls.add(id, context, then);
    }
};

pub const lin_kv: Store = .linearizable;
/// A read may be stale.
pub const seq_kv: Store = .sequential;
/// Last write wins: updates can be lost.
pub const lww_kv: Store = .last_write_wins;

/// The next timestamp of lin-tso.
pub fn timestamp(
    timeout_ms: u32,
    context: anytype,
    comptime then: fn (@TypeOf(context), Outcome) anyerror!void,
) void {
    calls.add(contract.timestamp(timeout_ms), context, then);
}

pub const Timer = struct {
    id: u64,

    pub fn cancel(timer: Timer) void {
        contract.@"cancel-timer"(timer.id);
        timers.forget(timer.id);
    }
};

/// Calls `fire` once with the context, after at least this many milliseconds.
pub fn after(milliseconds: u32, context: anytype, comptime fire: fn (@TypeOf(context)) anyerror!void) Timer {
    const id = contract.@"set-timer"(milliseconds);
    timers.addWrapped(id, context, fire, struct {
        fn then(given: @TypeOf(context), _: void) anyerror!void {
            // For backtraces, as the handlers.
            return @call(.never_inline, fire, .{given});
        }
    }.then);
    return .{ .id = id };
}

/// Runs one job so that a hot swap does not end it halfway, unless the swap is forced. The job consists of `job` and all
/// callbacks that descend from it. When the last has run or is cancelled, `then` runs outside the job: continue a loop there.
/// It may be null. While a swap waits, the job does not begin, and the swap may drop it. So take its data from the state
/// inside `job`. Jobs nest.
pub fn uninterrupted(
    context: anytype,
    comptime job: fn (@TypeOf(context)) anyerror!void,
    comptime then: ?fn (@TypeOf(context)) anyerror!void,
) void {
    const run = jobs.Of(@TypeOf(context), job, then).run;
    const timer = jobs.delay();
    if (timer != 0) return timers.addWrapped(timer, context, job, run);
    run(context, {}) catch |err| @import("waiting.zig").fail(err);
}

/// How many callbacks are waiting for the outcome of a call or for a timer, not counting the work of the start hook.
pub fn outstanding() usize {
    return calls.awaited + timers.awaited;
}

/// The monotonic clock, in nanoseconds. In the bench it is simulated.
pub fn now() u64 {
    return contract.now();
}

/// Random numbers from the host: in the bench they come from the seed.
pub const random: std.Random = .{ .ptr = undefined, .fillFn = fillRandom };

fn fillRandom(_: *anyopaque, bytes: []u8) void {
    var rest = bytes;
    while (rest.len > 0) {
        const drawn: [8]u8 = @bitCast(contract.random());
        const count = @min(rest.len, drawn.len);
        @memcpy(rest[0..count], drawn[0..count]);
        rest = rest[count..];
    }
}

pub const always = assertions.always;
pub const sometimes = assertions.sometimes;
pub const reachable = assertions.reachable;
pub const notReachable = assertions.notReachable;

/// What start.zig needs as well. Not for plugins.
pub const frame = struct {
    pub const abi = contract;
    pub const declareAssertions = assertions.declareAll;
    pub const endEvent = memory.endEvent;
    pub const exhausted = memory.exhausted;
    pub const firstLoss = @import("fidelity.zig").firstLoss;
    pub const is_loading = &memory.is_loading;
    pub const is_from_start = &@import("waiting.zig").is_from_start;
    pub const request = &@import("waiting.zig").request;
    pub const waiting_calls = &calls;
    pub const waiting_timers = &timers;
};

var calls: Waiting(Outcome) = .{};
var timers: Waiting(void) = .{};
