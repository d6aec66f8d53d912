/* A plugin's state on its way to a successor: JSON text. */

#include "migrate.h"

#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "contract_work.h"
#include "internal.h"
#include "json_limits.h"

enum { MAX_PATH_BYTES = 256 };

/* Returns what is wrong with the first value that would not be saved exactly, and writes its place to `path`. */
static const char *first_loss(const cJSON *value, char path[MAX_PATH_BYTES]) {
    if (cJSON_IsNumber(value)) {
        double size = fabs(value->valuedouble);
        bool has_digits = value->valuestring != NULL && strtod(value->valuestring, NULL) == value->valuedouble;
        if (has_digits) return NULL;
        if (!isfinite(size)) return "is NaN or infinite, which JSON cannot hold: save it as a string";
        if (size >= 0x1p53 && size <= 0x1p64) {
            return "is beyond 2^53, where a double rounds integers: use glomers_create_int64 or glomers_create_uint64";
        }
    }
    size_t index = 0;
    for (const cJSON *child = value->child; child != NULL; child = child->next, index++) {
        const char *loss = first_loss(child, path);
        if (loss == NULL) continue;
        static char below[MAX_PATH_BYTES];
        strcpy(below, path);
        if (cJSON_IsObject(value)) snprintf(path, MAX_PATH_BYTES, ".%s%s", child->string, below);
        else snprintf(path, MAX_PATH_BYTES, "[%zu]%s", index, below);
        return loss;
    }
    return NULL;
}

/* The result of a save that would lose something. */
static contract_saving refusal(const char *path, const char *loss) {
    static char reason[2 * MAX_PATH_BYTES];
    snprintf(reason, sizeof reason, "state%s %s", path, loss);
    /* A key may be cut off or not be UTF-8, and the host accepts only UTF-8. */
    for (char *at = reason; *at != '\0'; at++) {
        if ((unsigned char)*at > 127) *at = '?';
    }
    return (contract_saving){.is_error = true, .reason = {reason, strlen(reason)}};
}

contract_saving *glomers_save_state(uint32_t version, glomers_save *save) {
    static contract_saving saving;
    /* The host reads it after the return, so it is kept until the next call. */
    static char *text;
    free(text);
    text = NULL;
    cJSON *state = save();
    saving = (contract_saving){.saved = {.is_ready = state != NULL, .version = version}};
    if (state != NULL) {
        char path[MAX_PATH_BYTES] = "";
        const char *loss = first_loss(state, path);
        text = loss == NULL ? cJSON_PrintUnformatted(state) : NULL;
        cJSON_Delete(state);
        if (text == NULL) saving = refusal(path, loss != NULL ? loss : "has an invalid cJSON item");
        else saving.saved.bytes = (contract_string){text, strlen(text)};
    }
    return &saving;
}

/* Parses a predecessor's state. Returns NULL, or the reason why this plugin cannot read it. */
static const char *parse_state(uint32_t version, uint32_t saved_version, const char *bytes, size_t length, cJSON **state) {
    static char reason[128];
    if (saved_version > version) {
        snprintf(reason, sizeof reason, "its state has version %u; this plugin knows versions up to %u",
                 (unsigned)saved_version, (unsigned)version);
        return reason;
    }
    if (glomers_profile_json(bytes).has_nul) {
        return "its state has a string with NUL, which cJSON would cut off: encode such strings";
    }
    *state = cJSON_ParseWithLength(bytes, length);
    return *state == NULL ? "its state cannot be read: it is not JSON, or it is nested too deeply" : NULL;
}

contract_started *glomers_load_state(uint32_t version, glomers_load *load, char *node_id, contract_string *node_ids,
                                     size_t node_count, contract_setting *settings, size_t setting_count,
                                     uint32_t saved_version, char *bytes, size_t length) {
    cJSON *state;
    const char *reason = parse_state(version, saved_version, bytes, length, &state);
    if (reason != NULL) return glomers_started(reason);
    const glomers_context *context = glomers_take_context(node_id, node_ids, node_count, settings, setting_count);
    contract_declare_all();
    contract_started *started = glomers_finish_start(context, load(context, saved_version, state));
    cJSON_Delete(state);
    free(bytes);
    return started;
}

/* What the steps of `handover` pass on. As in `migrate.load`, the parsed state lives until the start hook has returned. */
static const glomers_context *prepared;
static cJSON *restored;

contract_started *glomers_prepare(bool repeats_init, char *node_id, contract_string *node_ids, size_t node_count,
                                  contract_setting *settings, size_t setting_count, bool with_init) {
    prepared = glomers_take_context(node_id, node_ids, node_count, settings, setting_count);
    contract_declare_all();
    if (!with_init) return glomers_started(NULL);
    return glomers_started(repeats_init ? glomers_init(prepared) : CONTRACT_LOAD_REPLACES_INIT);
}

contract_started *glomers_restore(uint32_t version, glomers_load *load, uint32_t saved_version, char *bytes, size_t length) {
    const char *reason = parse_state(version, saved_version, bytes, length, &restored);
    free(bytes);
    return glomers_started(reason != NULL ? reason : load(prepared, saved_version, restored));
}

contract_started *glomers_resume(void) {
    contract_started *started = glomers_finish_start(prepared, NULL);
    cJSON_Delete(restored);
    restored = NULL;
    return started;
}

/* The parser keeps the digits of a long number, and the printer writes them back. */
cJSON *glomers_create_int64(int64_t number) {
    char digits[24];
    snprintf(digits, sizeof digits, "%" PRId64, number);
    return cJSON_Parse(digits);
}

cJSON *glomers_create_uint64(uint64_t number) {
    char digits[24];
    snprintf(digits, sizeof digits, "%" PRIu64, number);
    return cJSON_Parse(digits);
}

bool glomers_get_int64(const cJSON *value, int64_t *number) {
    if (glomers_is_safe_integer(value)) {
        *number = (int64_t)value->valuedouble;
        return true;
    }
    if (!cJSON_IsNumber(value) || value->valuestring == NULL) return false;
    char *end;
    errno = 0;
    int64_t parsed = strtoll(value->valuestring, &end, 10);
    if (errno != 0 || *end != '\0') return false;
    *number = parsed;
    return true;
}

bool glomers_get_uint64(const cJSON *value, uint64_t *number) {
    if (!cJSON_IsNumber(value) || value->valuedouble < 0) return false;
    if (glomers_is_safe_integer(value)) {
        *number = (uint64_t)value->valuedouble;
        return true;
    }
    if (value->valuestring == NULL) return false;
    char *end;
    errno = 0;
    uint64_t parsed = strtoull(value->valuestring, &end, 10);
    if (errno != 0 || *end != '\0') return false;
    *number = parsed;
    return true;
}
