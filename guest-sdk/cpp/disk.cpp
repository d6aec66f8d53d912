/* The node's disk, with JSON for values. */

#include "disk.hpp"

#include <cstdlib>

#include "internal.hpp"

namespace glomers::disk {
namespace {

/* The contract numbers its errors from 0. */
Error error_of(std::uint8_t number) { return static_cast<Error>(static_cast<int>(Error::full) + number); }

Error error_of(const contract_disk_written &written) {
    return written.is_error ? error_of(written.error) : Error::none;
}

std::string take(contract_string string) { return glomers::take(string.bytes, string.length); }

/* The first key behind all that begin like this, if there is an end to them. */
std::optional<std::string> end_of(std::string prefix) {
    while (!prefix.empty() && prefix.back() == '\xFF') prefix.pop_back();
    if (prefix.empty()) return std::nullopt;
    prefix.back()++;
    return prefix;
}

} // namespace

const char *text(Error error) {
    switch (error) {
    case Error::none: return "success";
    case Error::full: return "the disk is full";
    case Error::too_large: return "the value is too large for the disk";
    case Error::unreadable: return "the stored value is unreadable";
    }
    return "the disk has failed";
}

Result<std::optional<std::string>> read_bytes(const std::string &key) {
    contract_disk_value read;
    contract_disk_read(key.data(), key.size(), &read);
    if (read.is_error) return {error_of(read.error)};
    if (!read.value.is_there) return {};
    return {Error::none, take(read.value.bytes)};
}

Result<std::optional<json>> read(const std::string &key) {
    auto [error, bytes] = read_bytes(key);
    if (!bytes) return {error};
    json value = parse(*bytes);
    if (value.is_discarded()) return {Error::unreadable};
    return {Error::none, std::move(value)};
}

Result<Entries> scan_range(const std::string &start, const std::optional<std::string> &end, std::uint32_t limit) {
    contract_disk_entries read;
    const std::string last = end.value_or("");
    contract_disk_scan(start.data(), start.size(), end.has_value(), last.data(), last.size(), limit, &read);
    if (read.is_error) return {error_of(read.error)};
    Result<Entries> found;
    for (std::size_t i = 0; i < read.count; i++) {
        std::string key = take(read.entries[i].key);
        json value = parse(take(read.entries[i].value));
        if (value.is_discarded()) found.error = Error::unreadable;
        found.value.emplace_back(std::move(key), std::move(value));
    }
    std::free(read.entries);
    if (found.error != Error::none) found.value.clear();
    return found;
}

Result<Entries> scan(const std::string &prefix) { return scan_range(prefix, end_of(prefix)); }

Error write(const std::string &key, const json &value) {
    Batch batch;
    batch.write(key, value);
    return batch.write_all();
}

Error write_bytes(const std::string &key, const std::string &bytes) {
    contract_disk_written written;
    contract_disk_write(key.data(), key.size(), bytes.data(), bytes.size(), &written);
    return error_of(written);
}

void remove(const std::string &key) { contract_disk_remove(key.data(), key.size()); }

void Batch::write(std::string key, const json &value) { changes_.emplace_back(std::move(key), text_of(value)); }

void Batch::remove(std::string key) { changes_.emplace_back(std::move(key), std::nullopt); }

Error Batch::write_all() const {
    /* The host only reads them. */
    auto string = [](const std::string &text) { return contract_string{const_cast<char *>(text.data()), text.size()}; };
    std::vector<contract_change> changes;
    for (const auto &[key, value] : changes_) {
        changes.push_back({string(key), {value.has_value(), value ? string(*value) : contract_string{}}});
    }
    contract_disk_written written;
    contract_disk_write_all(changes.data(), changes.size(), &written);
    return error_of(written);
}

void sync(std::function<void()> then) {
    expect(contract_disk_sync(), [then = std::move(then)](const Outcome &) { then(); });
}

} // namespace glomers::disk
