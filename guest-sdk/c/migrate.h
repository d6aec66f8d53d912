/*
 * For a plugin that can be swapped while its node runs, for a new version of itself or for another plugin that can read its
 * state. One line exports it:
 *
 *     enum { VERSION = 1 };
 *
 *     static cJSON *save(void) { return glomers_create_int64(sum); }
 *
 *     static const char *load(const glomers_context *context, uint32_t version, const cJSON *state) {
 *         if (version != VERSION) return "its state has an older version, which this plugin does not convert";
 *         return glomers_get_int64(state, &sum) ? NULL : "its state is not an integer";
 *     }
 *
 *     GLOMERS_HANDOVER(VERSION, save, load)
 *
 * A swap keeps the state, and drops every callback. The host waits for those that would lose work which the state and the
 * start hook do not bring back, and names them by their source lines. Requests that wait for an answer stay open: the state
 * may contain their ids.
 *
 * The new version runs glomers_init without effects, then `load`, then the start hook. A variable that `load` does not set keeps
 * its value from glomers_init. `load` must replace values, not add to them. It must also work on its own, because the host
 * skips glomers_init if it cannot repeat it.
 */
#ifndef GLOMERS_MIGRATE_H
#define GLOMERS_MIGRATE_H

#include "contract.h"
#include "glomers.h"

/* Returns what a successor has to know. Changes nothing and sends nothing. NULL postpones the swap, even a forced one. */
typedef cJSON *glomers_save(void);

/* Replaces the node's state with the one that a predecessor has saved. Never called with a version above the plugin's
 * own. It must convert or refuse an older one: the host trusts the result. Returns NULL, or the reason why it cannot take
 * over; then the predecessor keeps running. */
typedef const char *glomers_load(const glomers_context *context, uint32_t version, const cJSON *state);

/* `version` is to be increased whenever the form of the saved state changes. */
#define GLOMERS_HANDOVER(version, save, load) GLOMERS_SWAPPABLE_(version, save, load, true)

/* The same for a `load` that runs in place of glomers_init, and repeats its setup. The host warns that it skips that. */
#define GLOMERS_MIGRATION(version, save, load) GLOMERS_SWAPPABLE_(version, save, load, false)

/* A failure always traps, so probation changes nothing. */
#define GLOMERS_SWAPPABLE_(version, save, load, repeats_init)                                                          \
    contract_saving *contract_snapshot(void) { return contract_save(); }                                               \
    contract_works *contract_pending_work(void) { return glomers_list_work(); }                                        \
    contract_started *contract_prepare(char *node_id, size_t node_id_length, contract_string *node_ids,                \
                                       size_t node_count, contract_setting *settings, size_t setting_count,            \
                                       int32_t with_init) {                                                            \
        (void)node_id_length;                                                                                          \
        return glomers_prepare(repeats_init, node_id, node_ids, node_count, settings, setting_count, with_init);       \
    }                                                                                                                  \
    contract_started *contract_restore(uint32_t saved_version, char *bytes, size_t length) {                           \
        return glomers_restore(version, load, saved_version, bytes, length);                                           \
    }                                                                                                                  \
    contract_started *contract_start(void) { return glomers_resume(); }                                                \
    void contract_set_probation(int32_t is_on) { (void)is_on; }                                                        \
    contract_saving *contract_save(void) { return glomers_save_state(version, save); }                                 \
    contract_started *contract_load(char *node_id, size_t node_id_length, contract_string *node_ids,                   \
                                    size_t node_count, contract_setting *settings, size_t setting_count,               \
                                    uint32_t saved_version, char *bytes, size_t length) {                              \
        (void)node_id_length;                                                                                          \
        return glomers_load_state(version, load, node_id, node_ids, node_count, settings, setting_count,               \
                                  saved_version, bytes, length);                                                       \
    }

/* Numbers that keep all 64 bits. A state is refused if it has NaN, an infinity, or a double from 2^53 to 2^64, which may
 * be a rounded integer. */
cJSON *glomers_create_int64(int64_t number);
cJSON *glomers_create_uint64(uint64_t number);

/* Read an integer exactly. They return false, and leave `number` alone, if `value` is NULL, not an integer or out of range. */
bool glomers_get_int64(const cJSON *value, int64_t *number);
bool glomers_get_uint64(const cJSON *value, uint64_t *number);

/* What the macros use. */
contract_works *glomers_list_work(void);
contract_started *glomers_prepare(bool repeats_init, char *node_id, contract_string *node_ids, size_t node_count,
                                  contract_setting *settings, size_t setting_count, bool with_init);
contract_started *glomers_restore(uint32_t version, glomers_load *load, uint32_t saved_version, char *bytes, size_t length);
contract_started *glomers_resume(void);
contract_saving *glomers_save_state(uint32_t version, glomers_save *save);
contract_started *glomers_load_state(uint32_t version, glomers_load *load, char *node_id, contract_string *node_ids,
                                     size_t node_count, contract_setting *settings, size_t setting_count,
                                     uint32_t saved_version, char *bytes, size_t length);

#endif
