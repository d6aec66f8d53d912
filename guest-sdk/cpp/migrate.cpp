/* A plugin's state on its way to a successor: JSON text. */

#include "migrate.hpp"

#include <algorithm>
#include <cmath>

#include "contract_work.h"
#include "internal.hpp"

namespace glomers::detail {

namespace {

/* The serializer replaces or drops invalid bytes as it is told, so only valid text comes out the same both ways. */
bool is_utf8(const std::string &text) {
    if (std::all_of(text.begin(), text.end(), [](unsigned char byte) { return byte < 128; })) return true;
    json string = text;
    return text_of(string) == string.dump(-1, ' ', false, json::error_handler_t::ignore);
}

/* The path of the first value that would not be saved exactly, and what is wrong with it. Empty if there is none. */
std::string first_loss(const json &value) {
    if (value.is_number_float() && !std::isfinite(value.get<double>())) {
        return " is NaN or infinite, which JSON cannot hold: save it as a string";
    }
    if (value.is_binary() || (value.is_string() && !is_utf8(value.get_ref<const std::string &>()))) {
        return " is not UTF-8 text, so it would be altered: save it as an array of bytes";
    }
    if (!value.is_structured()) return "";
    std::size_t index = 0;
    for (auto member = value.begin(); member != value.end(); ++member, ++index) {
        if (value.is_object() && !is_utf8(member.key())) return " has a key that is not UTF-8 text: encode the keys";
        std::string loss = first_loss(*member);
        if (!loss.empty()) return (value.is_object() ? "." + member.key() : "[" + std::to_string(index) + "]") + loss;
    }
    return "";
}

/* Parses a predecessor's state. Returns the reason why this plugin cannot read it, or an empty string. */
std::string parse_state(std::uint32_t version, std::uint32_t saved_version, const std::string &text, json &state) {
    if (saved_version > version) {
        return "its state has version " + std::to_string(saved_version) + "; this plugin knows versions up to " +
               std::to_string(version);
    }
    state = parse(text);
    if (!state.is_discarded()) return "";
    return "its state cannot be read: it is not JSON, is nested too deeply, or has a number beyond 64 bits";
}

/* What the steps of `handover` pass on. As in `migrate.load`, the parsed state lives until the start hook has returned. */
Context prepared;
json restored;

} // namespace

contract_saving *saved(std::uint32_t version, const std::optional<json> &state) {
    static contract_saving saving;
    /* The host reads it after the return, so it is kept until the next call. */
    static std::string text;
    std::string loss = state ? first_loss(*state) : "";
    saving.is_error = !loss.empty();
    if (saving.is_error) {
        text = "state" + loss;
        saving.reason = {text.data(), text.size()};
        return &saving;
    }
    text = state ? text_of(*state) : "";
    saving.saved = {state.has_value(), version, {text.data(), text.size()}};
    return &saving;
}

contract_started *loaded(std::uint32_t version, Load *load, char *node_id, std::size_t node_id_length,
                         contract_string *node_ids, std::size_t node_count, contract_setting *settings,
                         std::size_t setting_count, std::uint32_t saved_version, char *bytes, std::size_t length) {
    json state;
    std::string reason = parse_state(version, saved_version, take(bytes, length), state);
    if (!reason.empty()) return started(reason);
    Context context = take_context(node_id, node_id_length, node_ids, node_count, settings, setting_count);
    contract_declare_all();
    the_plugin();
    return finish_start(context, load(context, saved_version, state));
}

contract_started *prepare(bool repeats_init, char *node_id, std::size_t node_id_length, contract_string *node_ids,
                          std::size_t node_count, contract_setting *settings, std::size_t setting_count, bool with_init) {
    prepared = take_context(node_id, node_id_length, node_ids, node_count, settings, setting_count);
    contract_declare_all();
    Plugin &plugin = the_plugin();
    if (!with_init || !plugin.init) return started("");
    return started(repeats_init ? plugin.init(prepared) : CONTRACT_LOAD_REPLACES_INIT);
}

contract_started *restore(std::uint32_t version, Load *load, std::uint32_t saved_version, char *bytes, std::size_t length) {
    std::string reason = parse_state(version, saved_version, take(bytes, length), restored);
    return started(reason.empty() ? load(prepared, saved_version, restored) : reason);
}

contract_started *resume() {
    contract_started *result = finish_start(prepared, "");
    restored = nullptr;
    return result;
}

} // namespace glomers::detail
