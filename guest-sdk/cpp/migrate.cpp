/* A plugin's state on its way to a successor: JSON text. */

#include "migrate.hpp"

#include <algorithm>
#include <cmath>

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
    if (saved_version > version) {
        return started("its state has version " + std::to_string(saved_version) +
                       "; this plugin knows versions up to " + std::to_string(version));
    }
    json state = parse(take(bytes, length));
    if (state.is_discarded()) {
        return started("its state cannot be read: it is not JSON, is nested too deeply, or has a number beyond 64 bits");
    }
    Context context = take_context(node_id, node_id_length, node_ids, node_count, settings, setting_count);
    contract_declare_all();
    the_plugin();
    return finish_start(context, load(context, saved_version, state));
}

} // namespace glomers::detail
