/*
 * echo in C++: sends back what each echo carries.
 */
#include "glomers.hpp"
#include "migrate.hpp"

using namespace glomers;

static std::uint64_t answered = 0;

static json state() { return {{"answered", answered}}; }

GLOMERS_INSPECT(state)

static std::optional<json> save() { return answered; }

static std::string load(const Context &, std::uint32_t /* There has been only one version. */, const json &saved) {
    if (!saved.is_number_unsigned()) return "its state is not a count";
    answered = saved.get<std::uint64_t>();
    return "";
}

GLOMERS_HANDOVER(1, save, load)

Plugin glomers::plugin() {
    Plugin plugin;
    plugin.on["echo"] = [](const Message &message) {
        if (!message.body.contains("echo")) return message.request.fail(malformed_request, "missing field `echo`");
        message.request.reply({{"type", "echo_ok"}, {"echo", message.body["echo"]}});
        answered++;
        reachable<"an echo is answered">();
    };
    return plugin;
}
