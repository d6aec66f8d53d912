/* See large_states.rs. */
#include "glomers.hpp"
#include "migrate.hpp"

using namespace glomers;

static std::map<std::string, std::string> entries;

static std::optional<json> save() { return json(entries); }

static std::string load(const Context &, std::uint32_t, const json &saved) {
    saved.get_to(entries);
    return "";
}

GLOMERS_HANDOVER(1, save, load)

Plugin glomers::plugin() {
    Plugin plugin;
    plugin.on["grow"] = [](const Message &message) {
        for (int i = 0; i < 8192; i++) entries.emplace(std::to_string(1000000000 + entries.size()), std::string(112, '0'));
        message.request.reply({{"type", "grow_ok"}, {"entries", entries.size()}});
    };
    return plugin;
}
