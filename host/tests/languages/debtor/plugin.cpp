/* Answers each echo a little later, and hands over what it owes. */

#include <deque>

#include "glomers.hpp"
#include "migrate.hpp"

using namespace glomers;

/* A plugin may take the address of an SDK function, with or without naming its type. */
[[maybe_unused]] static std::uint64_t (*const typed)(std::uint32_t, std::function<void()>) = after;
[[maybe_unused]] static const std::function<void(std::uint32_t, Then)> wrapped = timestamp;
[[maybe_unused]] static const auto deduced = &Store::read;

struct Debt {
    Request request;
    json echo;
};

NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Debt, request, echo)

static std::deque<Debt> owed;

static void pay() {
    owed.front().request.reply({{"type", "echo_ok"}, {"echo", owed.front().echo}});
    owed.pop_front();
}

static void owe(const Debt &debt) {
    owed.push_back(debt);
    after(100, pay);
}

static std::optional<json> save() { return owed; }

static std::string load(const Context &, std::uint32_t, const json &state) {
    for (const json &debt : state) owe(debt.get<Debt>());
    return "";
}

GLOMERS_MIGRATION(1, save, load)

Plugin glomers::plugin() {
    Plugin plugin;
    plugin.on["echo"] = [](const Message &message) { owe({message.request, message.body.at("echo")}); };
    return plugin;
}
