//! The node's disk: what it remembers after a crash. Keys are strings, values anything that `std.json` can write.
//!
//!     try glomers.disk.write("sum", node.sum);
//!     glomers.disk.sync(message.request, onLasting);
//!
//! `init` finds what has lasted:
//!
//!     node.* = .{ .sum = try glomers.disk.read(u64, "sum") orelse 0 };
//!
//! What is written can be read at once, but it lasts only when a `sync` that was called after it has called back: whoever
//! answers before that promises what a crash can take back. Of what was written later a crash may keep some and lose some, in
//! any order. What is read lies in `arena`.

const std = @import("std");

const contract = @import("contract.zig");
const glomers = @import("glomers.zig");
const memory = @import("memory.zig");
const Json = @import("json.zig").Json;

pub const Error = error{
    /// There is no room for it. Nothing was written.
    DiskFull,
    /// A key or a value is longer than the host allows. Nothing was written.
    TooLarge,
    /// What was written there is damaged, or not what was asked for. Another write makes it good again.
    Unreadable,
};

/// The value of a key, if it has one.
pub fn read(comptime T: type, key: []const u8) Error!?T {
    const bytes = try readBytes(key) orelse return null;
    return try parse(T, bytes);
}

/// The same as it was written.
pub fn readBytes(key: []const u8) Error!?[]const u8 {
    var said: contract.disk.Said(contract.disk.OptionalBytes) = undefined;
    contract.disk.read(contract.address(key), key.len, &said);
    if (said.is_error) return errorOf(said.outcome.err);
    return if (said.outcome.ok.is_there) said.outcome.ok.bytes.slice() else null;
}

pub fn Entry(comptime T: type) type {
    return struct { key: []const u8, value: T };
}

/// All keys that begin like this, with their values, in the order of their bytes: numbers in them need leading zeros.
pub fn scan(comptime T: type, prefix: []const u8) Error![]const Entry(T) {
    return scanRange(T, prefix, endOf(prefix), std.math.maxInt(u32));
}

/// The same for keys from `start` on, up to `end`, if there is one, but without it, and no more than `limit`.
pub fn scanRange(comptime T: type, start: []const u8, end: ?[]const u8, limit: u32) Error![]const Entry(T) {
    var said: contract.disk.Said(contract.disk.Entries) = undefined;
    const last = end orelse "";
    contract.disk.scan(
        contract.address(start),
        start.len,
        end != null,
        contract.address(last),
        last.len,
        limit,
        &said,
    );
    if (said.is_error) return errorOf(said.outcome.err);
    const found = said.outcome.ok.list[0..said.outcome.ok.len];
    const entries = memory.arena.alloc(Entry(T), found.len) catch memory.exhausted();
    for (entries, found) |*entry, stored| {
        entry.* = .{ .key = stored.key.slice(), .value = try parse(T, stored.value.slice()) };
    }
    return entries;
}

/// Sets the value of a key.
pub fn write(key: []const u8, value: anytype) Error!void {
    return writeAll(&.{.set(key, value)});
}

/// The same with bytes, of which a crash may keep only the beginning: for what is written once and tells where it ends.
pub fn writeBytes(key: []const u8, bytes: []const u8) Error!void {
    var said: contract.disk.Said(void) = undefined;
    contract.disk.write(contract.address(key), key.len, contract.address(bytes), bytes.len, &said);
    if (said.is_error) return errorOf(said.outcome.err);
}

/// Removes a key, if it is there.
pub fn remove(key: []const u8) void {
    contract.disk.remove(contract.address(key), key.len);
}

pub const Change = struct {
    stored: contract.disk.Change,

    /// Sets the value of a key.
    pub fn set(key: []const u8, value: anytype) Change {
        return .{ .stored = .{ .key = .of(key), .value = .{ .is_there = true, .bytes = .of(Json.of(value).text) } } };
    }

    /// Removes a key, if it is there.
    pub fn unset(key: []const u8) Change {
        return .{ .stored = .{ .key = .of(key), .value = .{ .is_there = false, .bytes = .of("") } } };
    }
};

/// Makes all of these changes, and a crash keeps all or none of them: `&.{ .set("term", term), .unset("vote") }`.
pub fn writeAll(changes: []const Change) Error!void {
    if (changes.len == 0) return;
    const stored = memory.arena.alloc(contract.disk.Change, changes.len) catch memory.exhausted();
    for (stored, changes) |*each, change| each.* = change.stored;
    var said: contract.disk.Said(void) = undefined;
    contract.disk.@"write-all"(stored.ptr, stored.len, &said);
    if (said.is_error) return errorOf(said.outcome.err);
}

/// Calls `then` with the context when everything that was written before lasts.
pub fn sync(context: anytype, comptime then: fn (@TypeOf(context)) anyerror!void) void {
    glomers.frame.waiting_calls.addWrapped(contract.disk.sync(), context, then, struct {
        fn done(given: @TypeOf(context), _: glomers.Outcome) anyerror!void {
            return @call(.never_inline, then, .{given});
        }
    }.done);
}

fn errorOf(err: contract.disk.Error) Error {
    return switch (err) {
        .full => error.DiskFull,
        .too_large => error.TooLarge,
        .unreadable => error.Unreadable,
    };
}

fn parse(comptime T: type, bytes: []const u8) Error!T {
    const json: Json = .{ .text = bytes };
    return json.parse(T) catch error.Unreadable;
}

/// The first key behind all that begin like this, if there is an end to them.
fn endOf(prefix: []const u8) ?[]const u8 {
    const kept = std.mem.trimEnd(u8, prefix, "\xFF");
    if (kept.len == 0) return null;
    const end = memory.arena.dupe(u8, kept) catch memory.exhausted();
    end[end.len - 1] += 1;
    return end;
}
