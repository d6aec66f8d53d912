/*
 * The node's disk: what it remembers after a crash. A key is a string, its value is JSON or bytes.
 *
 *     if (disk::write("sum", sum) != disk::Error::none) return message.request.fail(crash, "the disk is full");
 *     disk::sync([request = message.request] { request.reply({{"type", "add_ok"}}); });
 *
 * `init` finds what has lasted:
 *
 *     auto [error, last] = disk::read("sum");
 *     if (last) sum = last->get<std::int64_t>();
 *
 * What is written can be read at once, but it lasts only when a `sync` that was called after it has called back: whoever
 * answers before that promises what a crash can take back. Of what was written later a crash may keep some and lose some, in
 * any order.
 */
#pragma once

#include <optional>

#include "glomers.hpp"

namespace glomers::disk {

/* Why something was not done. */
enum class Error {
    none,       /* It was. */
    full,       /* There is no room for it. Nothing was written. */
    too_large,  /* A key or a value is longer than the host allows. Nothing was written. */
    unreadable, /* What was written there is damaged, or no JSON. Another write makes it good again. */
};

/* The same for people. */
const char *text(Error error);

/* What was read: nothing if there is an error. */
template <typename T> struct Result {
    Error error = Error::none;
    T value = {};
};

using Entries = std::vector<std::pair<std::string, json>>;

/* The value of a key, if it has one. */
Result<std::optional<json>> read(const std::string &key);
Result<std::optional<std::string>> read_bytes(const std::string &key);

/* All keys that begin like this, with their values, in the order of their bytes: numbers in them need leading zeros. */
Result<Entries> scan(const std::string &prefix);

/* The same for keys from `start` on, up to `end`, if there is one, but without it, and no more than `limit`. */
Result<Entries> scan_range(const std::string &start, const std::optional<std::string> &end = std::nullopt,
                           std::uint32_t limit = UINT32_MAX);

/* Sets the value of a key. */
[[nodiscard]] Error write(const std::string &key, const json &value);

/* The same with bytes, of which a crash may keep only the beginning: for what is written once and tells where it ends. */
[[nodiscard]] Error write_bytes(const std::string &key, const std::string &bytes);

/* Removes a key, if it is there. */
void remove(const std::string &key);

/* Changes of which a crash keeps all or none. Nothing is written before `write_all`. */
class Batch {
public:
    void write(std::string key, const json &value);
    void remove(std::string key);
    [[nodiscard]] Error write_all() const;

private:
    std::vector<std::pair<std::string, std::optional<std::string>>> changes_;
};

/* Calls back when everything that was written before lasts. */
void sync(std::function<void()> then);
GLOMERS_LOCATED_(void sync, (std::function<void()> then), , &sync, std::move(then))

} // namespace glomers::disk
