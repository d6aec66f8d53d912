//! Logs the one-way messages that have no handler: the first of each type, and every thousandth of all.

const std = @import("std");

const interval: u64 = 1000;

/// The hashes of the types that have been logged.
var seen: [32]u64 = undefined;
var seen_count: usize = 0;
var drops: u64 = 0;

pub fn logUnhandled(src: []const u8, name: []const u8) void {
    const hash = std.hash.Fnv1a_64.hash(name);
    var is_new = seen_count < seen.len;
    for (seen[0..seen_count]) |known| is_new = is_new and known != hash;
    if (is_new) {
        seen[seen_count] = hash;
        seen_count += 1;
    }
    drops += 1;
    if (is_new or drops % interval == 0) std.log.warn("message from {s} dropped: no handler for \"{s}\"", .{ src, name });
}
