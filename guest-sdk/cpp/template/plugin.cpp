/*
 * {{name}}: an echo node. Describe your algorithm and its guarantees here.
 */
#include "glomers.hpp"

using namespace glomers;

/* The node's state. */
static std::uint64_t heard = 0;

/* The state that reports, invariants and tests see. */
static json state() { return {{"heard", heard}}; }

GLOMERS_INSPECT(state)

Plugin glomers::plugin() {
    Plugin plugin;
    plugin.init = [](const Context &context) {
        log(Level::info, context.node_id + " is one of " + std::to_string(context.node_ids.size()) + " nodes");
        return std::string();
    };
    /* Add one handler for each message type. Calls, timers and the key-value services take lambdas. */
    plugin.on["echo"] = [](const Message &message) {
        if (!message.body.contains("echo")) return message.request.fail(malformed_request, "missing field `echo`");
        heard++;
        sometimes<"a node hears more than one echo">(heard > 1);
        message.request.reply({{"type", "echo_ok"}, {"echo", message.body["echo"]}});
    };
    return plugin;
}
