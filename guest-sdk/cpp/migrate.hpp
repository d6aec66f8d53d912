/*
 * For a plugin that can be swapped while its node runs, for a new version of itself or for another plugin that can read its
 * state. One line exports it, outside all namespaces:
 *
 *     std::optional<json> save() { return sum; }
 *
 *     std::string load(const Context &context, std::uint32_t version, const json &state) {
 *         if (version != 1) return "its state has an older version, which this plugin does not convert";
 *         sum = state.get<std::int64_t>();
 *         return "";
 *     }
 *
 *     GLOMERS_HANDOVER(1, save, load)
 *
 * The number is the version of the saved state's form, to be increased whenever that changes.
 *
 * `save` returns what a successor has to know; `std::nullopt` postpones the swap, even a forced one. It changes nothing
 * and sends nothing. `load` reads that state; it never gets a newer version than the plugin's own. It returns the reason why it
 * cannot take over, or an empty string. After a reason, or when it dies, the predecessor keeps running. It must convert or
 * refuse an older version: the host trusts the result. A state with NaN, an infinity or invalid UTF-8 is refused.
 *
 * A swap keeps the state, and drops every lambda. The host waits for those that would lose work which the state and the
 * start hook do not bring back, and names them by their source lines. Requests that wait for an answer stay open: the state
 * may contain them.
 *
 * The new version runs `init` without effects, then `load`, then the start hook. A variable that `load` does not set keeps
 * its value from `init`. `load` must replace values, not add to them. It must also work on its own, because the host
 * skips `init` if it cannot repeat it.
 */
#pragma once

#include <optional>

#include "glomers.hpp"

#define GLOMERS_HANDOVER(version, save, load) GLOMERS_SWAPPABLE_(version, save, load, true)

/* The same for a `load` that runs in place of `init`, and repeats its setup. The host warns that it skips `init`. */
#define GLOMERS_MIGRATION(version, save, load) GLOMERS_SWAPPABLE_(version, save, load, false)

/* A failure always traps, so probation changes nothing. */
#define GLOMERS_SWAPPABLE_(version, save, load, repeats_init)                                                          \
    contract_saving *contract_snapshot() { return contract_save(); }                                                   \
    contract_works *contract_pending_work() { return ::glomers::detail::list_work(); }                                 \
    contract_started *contract_prepare(char *node_id, size_t node_id_length, contract_string *node_ids,                \
                                       size_t node_count, contract_setting *settings, size_t setting_count,            \
                                       int32_t with_init) {                                                            \
        return ::glomers::detail::prepare(repeats_init, node_id, node_id_length, node_ids, node_count, settings,       \
                                          setting_count, with_init);                                                   \
    }                                                                                                                  \
    contract_started *contract_restore(uint32_t saved_version, char *bytes, size_t length) {                           \
        return ::glomers::detail::restore(version, load, saved_version, bytes, length);                                \
    }                                                                                                                  \
    contract_started *contract_start() { return ::glomers::detail::resume(); }                                         \
    void contract_set_probation(int32_t) {}                                                                            \
    contract_saving *contract_save() { return ::glomers::detail::saved(version, save()); }                             \
    contract_started *contract_load(char *node_id, size_t node_id_length, contract_string *node_ids,                   \
                                    size_t node_count, contract_setting *settings, size_t setting_count,               \
                                    uint32_t saved_version, char *bytes, size_t length) {                              \
        return ::glomers::detail::loaded(version, load, node_id, node_id_length, node_ids, node_count, settings,       \
                                 setting_count, saved_version, bytes, length);                                         \
    }

/* What the macros use. */
namespace glomers::detail {

using Load = std::string(const Context &context, std::uint32_t version, const json &state);

contract_saving *saved(std::uint32_t version, const std::optional<json> &state);
contract_started *loaded(std::uint32_t version, Load *load, char *node_id, std::size_t node_id_length,
                         contract_string *node_ids, std::size_t node_count, contract_setting *settings,
                         std::size_t setting_count, std::uint32_t saved_version, char *bytes, std::size_t length);
contract_started *prepare(bool repeats_init, char *node_id, std::size_t node_id_length, contract_string *node_ids,
                          std::size_t node_count, contract_setting *settings, std::size_t setting_count, bool with_init);
contract_started *restore(std::uint32_t version, Load *load, std::uint32_t saved_version, char *bytes, std::size_t length);
contract_started *resume();

} // namespace glomers::detail
