/* See jobs.rs. */
#include "glomers.hpp"
#include "migrate.hpp"

using namespace glomers;

static std::optional<json> save() { return json::object(); }
static std::string load(const Context &, std::uint32_t, const json &) { return ""; }

GLOMERS_HANDOVER(1, save, load)

static void job() {
    send("n2", {{"type", "begin"}});
    cancel(after(9000, [] {}));
    after(300, [] {
        uninterrupted([] { call("n2", {{"type", "ask"}}, 1500, nullptr); }, [] { send("n2", {{"type", "end"}}); });
    });
}

static void worker() { uninterrupted(job, worker); }

Plugin glomers::plugin() {
    Plugin plugin;
    plugin.on_start = [](const Context &) {
        for (std::uint32_t delay : {100, 700, 1200}) after(delay, worker);
    };
    plugin.on["work"] = [](const Message &message) {
        after(20, [request = message.request] { uninterrupted([=] { request.reply({{"type", "work_ok"}}); }); });
    };
    plugin.on["stick"] = [](const Message &message) {
        uninterrupted([] { after(3600000, [] {}); }); /* stays open */
        message.request.reply({{"type", "stick_ok"}});
    };
    return plugin;
}
