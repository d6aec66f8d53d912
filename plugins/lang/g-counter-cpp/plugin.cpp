/*
 * g-counter in C++: the counter is one key of seq-kv, which every node changes by compare-and-set.
 *
 * A cas that finds a value other than expected reads and tries again. One that times out may have happened, so it is not
 * repeated: its client gets the timeout. A read of seq-kv may be stale; writing a value that is
 * new to the store brings this node up to date first.
 *
 * It can be swapped while it runs, between two requests. The counter itself is in the store.
 */
#include "glomers.hpp"
#include "migrate.hpp"

using namespace glomers;

namespace {

constexpr std::uint32_t patience_ms = 1000;
constexpr const char *counter = "counter";

/* What the counter was when this node last heard of it. */
std::int64_t last_known = 0;

void pass_on(const Request &request, const Outcome &failed) { request.fail(failed.code, failed.text); }

void add(const Request &request, std::uint64_t delta) {
    std::int64_t sum;
    if (__builtin_add_overflow(last_known, delta, &sum)) return request.fail(glomers::abort, "the counter would overflow");
    seq_kv.cas(counter, last_known, sum, true, patience_ms, [=](const Outcome &set) {
        if (set.ok) {
            last_known = sum;
            return request.reply({{"type", "add_ok"}});
        }
        if (set.code != precondition_failed) return pass_on(request, set);
        reachable<"another node was faster">();
        seq_kv.read(counter, patience_ms, [=](const Outcome &read) {
            if (!read.ok) return pass_on(request, read);
            last_known = read.value.get<std::int64_t>();
            add(request, delta);
        });
    });
}

void on_add(const Message &message) {
    if (!message.body.contains("delta") || !message.body["delta"].is_number_unsigned()) {
        return message.request.fail(malformed_request, "`delta` must be a non-negative integer");
    }
    add(message.request, message.body["delta"].get<std::uint64_t>());
}

void on_read(const Message &message) {
    Request request = message.request;
    std::int64_t known = last_known;
    seq_kv.write("barrier", random_bits(), patience_ms, [=](const Outcome &up_to_date) {
        if (!up_to_date.ok) return pass_on(request, up_to_date);
        seq_kv.read(counter, patience_ms, [=](const Outcome &read) {
            if (!read.ok && read.code != key_does_not_exist) return pass_on(request, read);
            std::int64_t value = read.ok ? read.value.get<std::int64_t>() : 0;
            always<"the counter never shrinks">(value >= known, value);
            request.reply({{"type", "read_ok"}, {"value", value}});
        });
    });
}

json state() { return {{"last_known", last_known}, {"outstanding", outstanding()}}; }

std::optional<json> save() { return last_known; }

std::string load(const Context &, std::uint32_t /* There has been only one version. */, const json &state) {
    if (!state.is_number_integer()) return "its state cannot be read: it is not an integer";
    last_known = state.get<std::int64_t>();
    return "";
}

} // namespace

GLOMERS_INSPECT(state)
GLOMERS_HANDOVER(1, save, load)

Plugin glomers::plugin() {
    Plugin plugin;
    plugin.on = {{"add", on_add}, {"read", on_read}};
    return plugin;
}
