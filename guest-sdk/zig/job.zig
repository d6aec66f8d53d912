//! Protected jobs, which last until all of their callbacks have run.

const std = @import("std");

const contract = @import("contract.zig");
const memory = @import("memory.zig");
const waiting = @import("waiting.zig");

/// The job that the running code belongs to.
pub var current: ?*Job = null;

pub const Job = struct {
    id: u64,
    /// The number of its callbacks and inner jobs that have not finished.
    holders: usize = 1,
    finish: *const fn (*Job) void,
};

/// Keeps the current job open until `release`.
pub fn hold() ?*Job {
    if (current) |job| job.holders += 1;
    return current;
}

pub fn release(held: ?*Job) void {
    const job = held orelse return;
    job.holders -= 1;
    if (job.holders == 0) job.finish(job);
}

/// Returns the timer for which a new job must wait, or 0.
pub fn delay() u64 {
    return contract.jobs.wait(if (current) |job| job.id else 0, waiting.request orelse 0);
}

/// A job that calls `work` first, and `then` when it has ended.
pub fn Of(
    comptime Context: type,
    comptime work: fn (Context) anyerror!void,
    comptime then: ?fn (Context) anyerror!void,
) type {
    return struct {
        job: Job,
        context: Context,
        outer: ?*Job,
        is_from_start: bool,
        request: ?u64,

        /// It has the type of a timer's callback.
        pub fn run(context: Context, _: void) anyerror!void {
            const name = comptime waiting.nameOf("job", work);
            const own = memory.gpa.create(@This()) catch memory.exhausted();
            own.* = .{
                .job = .{ .id = contract.jobs.begin(name.ptr, name.len), .finish = finish },
                .context = context,
                .outer = hold(),
                .is_from_start = waiting.is_from_start,
                .request = waiting.request,
            };
            current = &own.job;
            defer release(&own.job);
            defer current = own.outer;
            return work(context);
        }

        fn finish(job: *Job) void {
            const own: *@This() = @alignCast(@fieldParentPtr("job", job));
            defer memory.gpa.destroy(own);
            defer release(own.outer);
            contract.jobs.end(job.id);
            const next = then orelse return;
            // Other code may have ended the job, by cancelling its last timer.
            own.swapLineage();
            defer own.swapLineage();
            next(own.context) catch |err| waiting.fail(err);
        }

        fn swapLineage(own: *@This()) void {
            std.mem.swap(?*Job, &current, &own.outer);
            std.mem.swap(bool, &waiting.is_from_start, &own.is_from_start);
            std.mem.swap(?u64, &waiting.request, &own.request);
        }
    };
}
