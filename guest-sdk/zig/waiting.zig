//! What waits for an event: callbacks, each with the context it is to be given.

const std = @import("std");

const job = @import("job.zig");
const memory = @import("memory.zig");

/// Whether the code that is running belongs to the start hook. A callback belongs to the code that added it.
pub var is_from_start: bool = false;

/// The request that the running code descends from.
pub var request: ?u64 = null;

/// Names a callback after its function, because Zig does not give a function its caller's line. The name of a tuple's type
/// quotes the functions in it.
pub fn nameOf(comptime kind: []const u8, comptime function: anytype) []const u8 {
    @setEvalBranchQuota(100_000);
    var parts = std.mem.splitScalar(u8, @typeName(@TypeOf(.{function})), '\'');
    _ = parts.first();
    return if (parts.next()) |name| "the " ++ kind ++ " for `" ++ name ++ "`" else "a " ++ kind;
}

/// Ends the node because of a callback's error.
pub inline fn fail(err: anyerror) noreturn {
    std.debug.panic("a callback returned error.{s}", .{@errorName(err)});
}

/// Callbacks by the ids of calls or timers. `Event` is what they are called with.
pub fn Waiting(comptime Event: type) type {
    return struct {
        const Table = @This();

        /// In order of insertion, except that the last one takes the place of one that is removed: so the order does not
        /// depend on the ids.
        by_id: std.array_hash_map.Auto(u64, *Callback) = .empty,
        /// The number of those that do not belong to the start hook.
        awaited: usize = 0,

        const Callback = struct {
            run: *const fn (*Callback, Event) anyerror!void,
            drop: *const fn (*Callback) void,
            is_from_start: bool = false,
            request: ?u64 = null,
            job: ?*job.Job = null,
            name: []const u8 = "",
        };

        /// Keeps a copy of the context until the event comes.
        pub fn add(
            table: *Table,
            id: u64,
            context: anytype,
            comptime then: fn (@TypeOf(context), Event) anyerror!void,
        ) void {
            table.addWrapped(id, context, then, then);
        }

        /// Like `add`, where `then` wraps the plugin's own `function`.
        pub fn addWrapped(
            table: *Table,
            id: u64,
            context: anytype,
            comptime function: anytype,
            comptime then: fn (@TypeOf(context), Event) anyerror!void,
        ) void {
            const Bound = struct {
                callback: Callback = .{ .run = run, .drop = drop },
                context: @TypeOf(context),

                fn of(callback: *Callback) *@This() {
                    // It was created as one of these.
                    return @alignCast(@fieldParentPtr("callback", callback));
                }

                fn run(callback: *Callback, event: Event) anyerror!void {
                    const bound = of(callback);
                    const given = bound.context;
                    memory.gpa.destroy(bound);
                    // For backtraces, as the handlers.
                    return @call(.never_inline, then, .{ given, event });
                }

                fn drop(callback: *Callback) void {
                    memory.gpa.destroy(of(callback));
                }
            };
            const bound = memory.gpa.create(Bound) catch memory.exhausted();
            bound.* = .{ .context = context };
            bound.callback.is_from_start = is_from_start;
            bound.callback.request = request;
            bound.callback.job = job.hold();
            bound.callback.name = comptime nameOf(if (Event == void) "timer" else "call", function);
            table.awaited += @intFromBool(!is_from_start);
            table.by_id.put(memory.gpa, id, &bound.callback) catch memory.exhausted();
        }

        /// Runs the callback of an id, if there is one. It belongs to no request that could be refused, so an error ends
        /// the node.
        pub fn settle(table: *Table, id: u64, event: Event) void {
            const callback = table.take(id) orelse return;
            is_from_start = callback.is_from_start;
            defer is_from_start = false;
            request = callback.request;
            defer request = null;
            job.current = callback.job;
            defer job.current = null;
            callback.run(callback, event) catch |err| fail(err);
            job.release(job.current);
        }

        pub fn forget(table: *Table, id: u64) void {
            const callback = table.take(id) orelse return;
            job.release(callback.job);
            callback.drop(callback);
        }

        fn take(table: *Table, id: u64) ?*Callback {
            const entry = table.by_id.fetchSwapRemove(id) orelse return null;
            table.awaited -= @intFromBool(!entry.value.is_from_start);
            return entry.value;
        }
    };
}
