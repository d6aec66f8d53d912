/*
 * For a plugin that can be swapped while its node runs, for a new version of itself or for another plugin that can read its
 * state. One line exports it, outside all namespaces:
 *
 *     std::optional<json> save() {
 *         if (outstanding() > 0) return std::nullopt;
 *         return sum;
 *     }
 *
 *     std::string load(const Context &context, std::uint32_t version, const json &state) {
 *         if (version != 1) return "its state has an older version, which this plugin does not convert";
 *         sum = state.get<std::int64_t>();
 *         return "";
 *     }
 *
 *     GLOMERS_MIGRATION(1, save, load)
 *
 * The number is the version of the saved state's form, to be increased whenever that changes.
 *
 * `save` returns what a successor has to know, or nothing: not yet. It changes nothing and sends nothing. `load` starts the
 * node with that, in place of `init`; it never gets a newer version than the plugin's own. It returns the reason why it
 * cannot take over, or an empty string. After a reason, or when it dies, the predecessor keeps running. It must convert or
 * refuse an older version: the host trusts the result. A state with NaN, an infinity or invalid UTF-8 is refused.
 *
 * Lambdas cannot be handed over, only what they know. So a plugin either waits until none is outstanding, as here, while
 * the host holds requests back for up to 4 s. Or its state describes that work, and the start hook starts it again; a swap
 * is refused if it adds too few lambdas. Requests that wait for an answer stay open, and the state may contain them.
 */
#pragma once

#include <optional>

#include "glomers.hpp"

#define GLOMERS_MIGRATION(version, save, load)                                                                         \
    contract_saving *contract_save() { return ::glomers::detail::saved(version, save()); }                             \
    contract_tasks *contract_pending() { return ::glomers::detail::list_tasks(); }                                     \
    contract_started *contract_load(char *node_id, size_t node_id_length, contract_string *node_ids,                   \
                                    size_t node_count, contract_setting *settings, size_t setting_count,               \
                                    uint32_t saved_version, char *bytes, size_t length) {                              \
        return ::glomers::detail::loaded(version, load, node_id, node_id_length, node_ids, node_count, settings,       \
                                 setting_count, saved_version, bytes, length);                                         \
    }

/* What the macro uses. */
namespace glomers::detail {

using Load = std::string(const Context &context, std::uint32_t version, const json &state);

contract_saving *saved(std::uint32_t version, const std::optional<json> &state);
contract_started *loaded(std::uint32_t version, Load *load, char *node_id, std::size_t node_id_length,
                         contract_string *node_ids, std::size_t node_count, contract_setting *settings,
                         std::size_t setting_count, std::uint32_t saved_version, char *bytes, std::size_t length);

} // namespace glomers::detail
