//! Where memory comes from: for what an event needs from an arena that is emptied after it, for everything else from the
//! heap.

const std = @import("std");

/// For what a node remembers.
pub const gpa = std.heap.wasm_allocator;

var of_event: std.heap.ArenaAllocator = .init(gpa);

/// For what is needed until the event is over: what a handler or a callback is given lies here.
pub const arena = of_event.allocator();

/// Whether the node is loading its predecessor's state. What it parses then must outlive the event.
pub var is_loading = false;

/// Ends an event. Of its memory 1 MiB at most is kept for the next one.
pub fn endEvent() void {
    _ = of_event.reset(.{ .retain_with_limit = 1 << 20 });
}

/// The host traps a node that exceeds its limit, so this matters only if that limit is beyond what 32 bits can address.
pub fn exhausted() noreturn {
    @panic("out of memory");
}
