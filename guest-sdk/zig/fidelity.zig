//! Closes the gaps between a node's state and what `std.json` writes and reads.

const std = @import("std");

const memory = @import("memory.zig");
const Json = @import("json.zig").Json;

/// Describes the first part of a value that would not be read back, starting with its path below the value.
pub fn firstLoss(value: anytype) ?[]const u8 {
    const T = @TypeOf(value);
    if (comptime isJsonMap(T)) {
        for (value.map.keys(), value.map.values()) |key, member| {
            if (firstLoss(member)) |loss| return within(".{f}", std.unicode.fmtUtf8(key), loss);
        }
        return null;
    }
    if (comptime std.meta.hasFn(T, "jsonStringify")) return null;
    switch (@typeInfo(T)) {
        .float => if (std.math.isInf(value)) return " is infinite, which JSON cannot hold: use an optional",
        .optional => if (value) |payload| {
            if (isNull(payload)) return " is an optional that holds null, which would come back empty: use a tagged union";
            return firstLoss(payload);
        },
        .@"struct" => |info| inline for (info.field_names) |name| {
            if (firstLoss(@field(value, name))) |loss| return within(".{s}", name, loss);
        },
        .@"union" => switch (value) {
            inline else => |payload| return firstLoss(payload),
        },
        .array => |info| return firstLoss(@as([]const info.child, &value)),
        .pointer => |info| switch (info.size) {
            .one => return firstLoss(value.*),
            .slice => for (value, 0..) |element, index| {
                if (firstLoss(element)) |loss| return within("[{d}]", index, loss);
            },
            else => {},
        },
        else => {},
    }
    return null;
}

/// Gives each `std.ArrayList` in a value that was parsed with `gpa` the capacity that it claims to have.
pub fn reserveCapacities(comptime T: type, value: *const T) void {
    if (comptime isJsonMap(T)) {
        for (value.map.values()) |*member| reserveCapacities(@TypeOf(member.*), member);
        return;
    }
    if (comptime std.meta.hasFn(T, "jsonParse")) return;
    if (comptime isArrayList(T)) {
        const len = value.items.len;
        if (value.capacity != len) {
            const whole = memory.gpa.realloc(value.items, @max(len, value.capacity)) catch memory.exhausted();
            @constCast(value).items = whole[0..len];
            @constCast(value).capacity = whole.len;
        }
    }
    switch (@typeInfo(T)) {
        .optional => |info| if (value.*) |*payload| reserveCapacities(info.child, payload),
        .@"struct" => |info| if (info.layout != .@"packed") {
            inline for (info.field_names, info.field_types) |name, Field| reserveCapacities(Field, &@field(value, name));
        },
        .@"union" => switch (value.*) {
            inline else => |*payload| reserveCapacities(@TypeOf(payload.*), payload),
        },
        .array => |info| for (value) |*element| reserveCapacities(info.child, element),
        .pointer => |info| switch (info.size) {
            .one => reserveCapacities(info.child, value.*),
            .slice => for (value.*) |*element| reserveCapacities(info.child, element),
            else => {},
        },
        else => {},
    }
}

fn within(comptime format: []const u8, step: anytype, loss: []const u8) []const u8 {
    return std.fmt.allocPrint(memory.arena, format ++ "{s}", .{ step, loss }) catch memory.exhausted();
}

fn isNull(value: anytype) bool {
    return switch (@TypeOf(value)) {
        Json => std.mem.eql(u8, value.text, "null"),
        std.json.Value => value == .null,
        else => |T| @typeInfo(T) == .optional and value == null,
    };
}

pub fn isArrayList(comptime T: type) bool {
    if (@typeInfo(T) != .@"struct" or !@hasField(T, "items")) return false;
    const items = @typeInfo(@FieldType(T, "items"));
    return items == .pointer and T == std.ArrayList(items.pointer.child);
}

/// Whether a type is a `std.json.ArrayHashMap`.
fn isJsonMap(comptime T: type) bool {
    if (@typeInfo(T) != .@"struct" or !@hasField(T, "map")) return false;
    const Map = @FieldType(T, "map");
    return @typeInfo(Map) == .@"struct" and @hasDecl(Map, "KV") and T == std.json.ArrayHashMap(@FieldType(Map.KV, "value"));
}
