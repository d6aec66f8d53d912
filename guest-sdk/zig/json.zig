//! A JSON value that has not been parsed yet.

const std = @import("std");

const fidelity = @import("fidelity.zig");
const memory = @import("memory.zig");

/// How deep a value may be to be parsed: a `std.json.Value` is written with a call for each level. No protocol comes near
/// this.
const max_depth = 160;

/// A JSON value as its text: what is passed on as it stands, or read later. A field of this type takes any value.
pub const Json = struct {
    text: []const u8,

    /// Reads it as a `T`, by the rules of `std.json`; fields that `T` lacks are ignored. Lives as long as the event.
    /// In `migration.restore` or `load` it is allocated with `gpa` instead, so the node can keep it.
    pub fn parse(json: Json, comptime T: type) !T {
        if (try json.isDeeperThan(max_depth)) return error.NestedTooDeeply;
        const is_kept = memory.is_loading;
        const options: std.json.ParseOptions = .{
            .ignore_unknown_fields = true,
            .allocate = if (is_kept) .alloc_always else .alloc_if_needed,
        };
        var value = try std.json.parseFromSliceLeaky(T, if (is_kept) memory.gpa else memory.arena, json.text, options);
        if (is_kept) fidelity.reserveCapacities(T, &value);
        return value;
    }

    /// Like `parse`, but it overwrites `target.*`. A field that the JSON lacks keeps its value, also in nested structs. Lists,
    /// maps, optionals and unions are replaced whole.
    pub fn parseInto(json: Json, target: anytype) !void {
        const T = @TypeOf(target.*);
        if (comptime !isRecord(T)) {
            target.* = try json.parse(T);
            return;
        }
        const members = try std.json.parseFromSliceLeaky(std.json.ArrayHashMap(Json), memory.arena, json.text, .{});
        inline for (@typeInfo(T).@"struct".field_names) |name| {
            if (members.map.get(name)) |member| try member.parseInto(&@field(target, name));
        }
    }

    /// The `type` of a body, if it has one. Stops there, which is early in most bodies.
    pub fn typeName(body: Json) !?[]const u8 {
        var scanner: std.json.Scanner = .initCompleteInput(memory.arena, body.text);
        if (try scanner.next() != .object_begin) return null;
        while (try string(&scanner)) |key| {
            if (std.mem.eql(u8, key, "type")) return string(&scanner);
            try scanner.skipValue();
        }
        return null;
    }

    /// The text of any value that `std.json` can write.
    pub fn of(value: anytype) Json {
        if (@TypeOf(value) == Json) return value;
        const text = std.json.Stringify.valueAlloc(memory.arena, value, .{}) catch memory.exhausted();
        return .{ .text = text };
    }

    /// Whether arrays and objects are nested more than `limit` deep.
    pub fn isDeeperThan(json: Json, limit: usize) !bool {
        const brackets = std.mem.countScalar(u8, json.text, '[') + std.mem.countScalar(u8, json.text, '{');
        if (brackets <= limit) return false;
        var scanner: std.json.Scanner = .initCompleteInput(memory.arena, json.text);
        while (try scanner.next() != .end_of_document) {
            if (scanner.stackHeight() > limit) return true;
        }
        return false;
    }

    pub fn jsonParse(allocator: std.mem.Allocator, source: *std.json.Scanner, options: std.json.ParseOptions) !Json {
        _ = try source.peekNextTokenType();
        const start = source.cursor;
        try source.skipValue();
        const text = source.input[start..source.cursor];
        return .{ .text = if (options.allocate == .alloc_always) try allocator.dupe(u8, text) else text };
    }

    pub fn jsonStringify(json: Json, out: *std.json.Stringify) !void {
        try out.print("{s}", .{json.text});
    }
};

/// Whether a type is a struct whose fields can be read one by one.
fn isRecord(comptime T: type) bool {
    if (@typeInfo(T) != .@"struct") return false;
    return !@typeInfo(T).@"struct".is_tuple and !std.meta.hasFn(T, "jsonParse") and !fidelity.isArrayList(T);
}

/// The next token, if it is a string.
fn string(scanner: *std.json.Scanner) !?[]const u8 {
    return switch (try scanner.nextAlloc(memory.arena, .alloc_if_needed)) {
        .string, .allocated_string => |text| text,
        else => null,
    };
}
