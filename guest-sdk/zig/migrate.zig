//! A node's state on its way to a successor, as JSON. Part of a plugin that declares `migration`; see glomers.zig.

const std = @import("std");

const glomers = @import("glomers");
const Node = @import("plugin");

const abi = glomers.frame.abi;
const migration = Node.migration;
const this = @import("this_node.zig");

/// Whether the plugin declares `load`, which builds the whole node, instead of `restore`.
pub const replaces_init: bool = @hasDecl(migration, "load");

export fn @"glomers:node/migrate@0.1.1#save"() *const abi.Saving {
    const of = struct {
        var result: abi.Saving = undefined;
    };
    of.result = saving();
    return &of.result;
}

/// The text is in the arena, which the next event empties: after the host has read it.
pub fn saving() abi.Saving {
    const state = @call(.never_inline, migration.save, .{&this.node}) catch |err|
        return .{ .is_error = true, .outcome = .{ .reason = .of(@errorName(err)) } };
    if (if (state) |ready| glomers.frame.firstLoss(ready) else null) |loss| {
        const reason = std.mem.concat(glomers.arena, u8, &.{ "state", loss }) catch glomers.frame.exhausted();
        return .{ .is_error = true, .outcome = .{ .reason = .of(reason) } };
    }
    const text = if (state) |ready| glomers.Json.of(ready).text else "";
    return .{ .outcome = .{ .saved = .{
        .is_ready = state != null,
        .version = migration.version,
        .bytes = .of(text),
    } } };
}

export fn @"glomers:node/migrate@0.1.1#load"(
    node_id: [*]const u8,
    node_id_len: usize,
    node_ids: [*]const abi.String,
    node_count: usize,
    settings: [*]const abi.Setting,
    setting_count: usize,
    version: u32,
    bytes: [*]const u8,
    len: usize,
) *const abi.Started {
    defer glomers.frame.endEvent();
    if (version > migration.version) return this.started(unknown(version));
    glomers.frame.declareAssertions();
    const context = this.contextOf(node_id[0..node_id_len], node_ids[0..node_count], settings[0..setting_count]);
    if (read(context, version, .{ .text = bytes[0..len] }, false)) |reason| return this.started(reason);
    return this.finishStart(context);
}

/// Passes a predecessor's state to the plugin. Returns the reason if the plugin refuses it.
pub fn read(context: glomers.Context, version: u32, state: glomers.Json, is_initialized: bool) ?[]const u8 {
    // A plugin that declares `restore` needs a default for each field, because the host may skip `init`.
    if (!replaces_init and !is_initialized) this.node = .{};
    glomers.frame.is_loading.* = true;
    defer glomers.frame.is_loading.* = false;
    const load = if (replaces_init) migration.load else migration.restore;
    @call(.never_inline, load, .{ &this.node, context, version, state }) catch |err| {
        const reason = std.fmt.allocPrint(glomers.gpa, "its state cannot be read: {s}", .{@errorName(err)});
        return reason catch glomers.frame.exhausted();
    };
    return null;
}

pub fn unknown(version: u32) []const u8 {
    const format = "its state has version {d}; this plugin knows versions up to {d}";
    return std.fmt.allocPrint(glomers.gpa, format, .{ version, migration.version }) catch glomers.frame.exhausted();
}
