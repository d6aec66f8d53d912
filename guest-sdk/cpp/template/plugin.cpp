/*
 * {{name}}: an echo node. Describe your algorithm and its guarantees here.
 */
#include "glomers.hpp"
#include "migrate.hpp"

using namespace glomers;

/* The node's state. */
static std::uint64_t heard = 0;

/* The state that reports, invariants and tests see. */
static json state() { return {{"heard", heard}}; }

GLOMERS_INSPECT(state)

static std::string init(const Context &context) {
    log(Level::info, context.node_id + " is one of " + std::to_string(context.node_ids.size()) + " nodes");
    return "";
}

/* A hot swap passes the state to the new plugin. Save and load every variable that you add. To rename or remove a field,
 * increase the version and convert the older one in `load`. */
constexpr std::uint32_t state_version = 1;

static std::optional<json> save() { return json{{"heard", heard}}; }

static std::string load(const Context &, std::uint32_t version, const json &saved) {
    if (version != state_version) return "its state has an older version, which `load` does not convert";
    if (!saved.is_object()) return "its state is not an object";
    heard = saved.value("heard", heard); /* A field that the old version lacks keeps its value from `init`. */
    return "";
}

GLOMERS_HANDOVER(state_version, save, load)

Plugin glomers::plugin() {
    Plugin plugin;
    plugin.init = init;
    /* The start hook also runs after each hot swap. Start timers and other background work here. */
    plugin.on_start = [](const Context &) {};
    /* Add one handler for each message type. Calls, timers and the key-value services take lambdas. */
    plugin.on["echo"] = [](const Message &message) {
        if (!message.body.contains("echo")) return message.request.fail(malformed_request, "missing field `echo`");
        heard++;
        sometimes<"a node hears more than one echo">(heard > 1);
        message.request.reply({{"type", "echo_ok"}, {"echo", message.body["echo"]}});
    };
    plugin.on["count"] = [](const Message &message) {
        message.request.reply({{"type", "count_ok"}, {"count", ++heard}});
    };
    return plugin;
}
