/* See malformed.rs. */
#include "glomers.hpp"

#include <cassert>

using namespace glomers;

static std::int64_t count = 0, total = 0;

Plugin glomers::plugin() {
    Plugin plugin;
    plugin.on["add"] = [](const Message &message) {
        count++;
        auto amount = message.body.at("n").get<std::int64_t>();
        assert(amount >= 0);
        total += amount;
        message.request.reply({{"type", "add_ok"}, {"count", count}, {"total", total}});
    };
    return plugin;
}
