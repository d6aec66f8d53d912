/*
 * For a plugin that can be swapped while its node runs, for a new version of itself or for another plugin that can read its
 * state. One line exports it:
 *
 *     enum { VERSION = 1 };
 *
 *     static cJSON *save(void) {
 *         if (glomers_outstanding() > 0) return NULL;
 *         return glomers_create_int64(sum);
 *     }
 *
 *     static const char *load(const glomers_context *context, uint32_t version, const cJSON *state) {
 *         if (version != VERSION) return "its state has an older version, which this plugin does not convert";
 *         return glomers_get_int64(state, &sum) ? NULL : "its state is not an integer";
 *     }
 *
 *     GLOMERS_MIGRATION(VERSION, save, load)
 *
 * Callbacks cannot be handed over, only what they know. So a plugin either waits until none is outstanding, as here, while
 * the host holds requests back for up to 4 s. Or its state describes that work, and the start hook starts it again; a swap
 * is refused if it adds too few callbacks. Requests that wait for an answer stay open: the state may contain their ids.
 */
#ifndef GLOMERS_MIGRATE_H
#define GLOMERS_MIGRATE_H

#include "contract.h"
#include "glomers.h"

/* Returns what a successor has to know, or NULL: not yet. Changes nothing and sends nothing. */
typedef cJSON *glomers_save(void);

/* Starts the node with what a predecessor saved, in place of glomers_init. Never called with a version above the plugin's
 * own. It must convert or refuse an older one: the host trusts the result. Returns NULL, or the reason why it cannot take
 * over; then the predecessor keeps running. */
typedef const char *glomers_load(const glomers_context *context, uint32_t version, const cJSON *state);

/* `version` is to be increased whenever the form of the saved state changes. */
#define GLOMERS_MIGRATION(version, save, load)                                                                         \
    contract_saving *contract_save(void) { return glomers_save_state(version, save); }                                 \
    contract_tasks *contract_pending(void) { return glomers_list_tasks(); }                                            \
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

/* What the macro uses. */
contract_tasks *glomers_list_tasks(void);
contract_saving *glomers_save_state(uint32_t version, glomers_save *save);
contract_started *glomers_load_state(uint32_t version, glomers_load *load, char *node_id, contract_string *node_ids,
                                     size_t node_count, contract_setting *settings, size_t setting_count,
                                     uint32_t saved_version, char *bytes, size_t length);

#endif
