/*
 * broadcast in C++: a node that hears a value for the first time tells all its neighbours, each of them again and again
 * until it acknowledges. So an acknowledged value reaches every node that stays alive, through partitions and loss.
 *
 * The same algorithm as plugins/broadcast-flood, which says what it costs, and the same state, so the two can be swapped.
 */
#include <set>

#include "glomers.hpp"
#include "migrate.hpp"

using namespace glomers;

namespace {

constexpr std::uint32_t patience_ms = 1000;

struct {
    std::set<std::int64_t> values;
    /* All other nodes until the topology comes. */
    std::vector<std::string> neighbours;
    /* The values that a neighbour has not acknowledged. */
    std::set<std::pair<std::string, std::int64_t>> untold;
    std::string id;
} node;

void tell(const std::string &neighbour, std::int64_t value) {
    node.untold.emplace(neighbour, value);
    json body = {{"type", "broadcast"}, {"message", value}};
    call(neighbour, body, patience_ms, [neighbour, value](const Outcome &outcome) {
        sometimes<"a value has to be told again">(!outcome.ok);
        if (outcome.ok) node.untold.erase({neighbour, value});
        else tell(neighbour, value);
    });
}

void on_topology(const Message &message) {
    node.neighbours.clear();
    json topology = message.body.value("topology", json::object());
    if (topology.contains(node.id)) {
        for (const json &name : topology[node.id]) node.neighbours.push_back(name.get<std::string>());
    }
    message.request.reply({{"type", "topology_ok"}});
}

void on_broadcast(const Message &message) {
    if (!message.body.contains("message") || !message.body["message"].is_number_integer()) {
        return message.request.fail(malformed_request, "`message` must be an integer");
    }
    auto value = message.body["message"].get<std::int64_t>();
    if (value < 0 && message.body["message"].is_number_unsigned()) {
        return message.request.fail(malformed_request, "`message` must be less than 2^63");
    }
    if (node.values.insert(value).second) {
        for (const std::string &neighbour : node.neighbours) {
            always<"a node tells others, not itself">(neighbour != node.id);
            if (neighbour != message.src) tell(neighbour, value);
        }
    }
    message.request.reply({{"type", "broadcast_ok"}});
}

void on_read(const Message &message) { message.request.reply({{"type", "read_ok"}, {"messages", node.values}}); }

json state() {
    return {{"values", node.values.size()}, {"neighbours", node.neighbours}, {"unacknowledged", node.untold.size()}};
}

std::optional<json> save() {
    json untold = json::array();
    for (const auto &[neighbour, value] : node.untold) untold.push_back(json::array({neighbour, value}));
    return json{{"values", node.values}, {"neighbours", node.neighbours}, {"untold", untold}};
}

std::string load(const Context &, std::uint32_t /* There has been only one version. */, const json &saved) {
    saved.at("values").get_to(node.values);
    saved.at("neighbours").get_to(node.neighbours);
    saved.at("untold").get_to(node.untold);
    return "";
}

} // namespace

GLOMERS_INSPECT(state)
GLOMERS_HANDOVER(1, save, load)

Plugin glomers::plugin() {
    Plugin plugin;
    plugin.init = [](const Context &context) {
        for (const std::string &name : context.node_ids) {
            if (name != context.node_id) node.neighbours.push_back(name);
        }
        return std::string();
    };
    plugin.on_start = [](const Context &context) {
        node.id = context.node_id;
        for (const auto &[neighbour, value] : node.untold) tell(neighbour, value);
    };
    plugin.on = {{"topology", on_topology}, {"broadcast", on_broadcast}, {"read", on_read}};
    return plugin;
}
