/* The node's disk, with strings for keys and JSON for values. */

#include "disk.h"

#include <stdlib.h>
#include <string.h>

#include "contract.h"
#include "internal.h"

/* The contract numbers its errors from 0. */
static glomers_disk_result result_of(uint8_t is_error, uint8_t error) {
    return is_error ? (glomers_disk_result)(GLOMERS_DISK_FULL + error) : GLOMERS_DISK_OK;
}

const char *glomers_disk_text(glomers_disk_result result) {
    switch (result) {
    case GLOMERS_DISK_OK: return "success";
    case GLOMERS_DISK_FULL: return "the disk is full";
    case GLOMERS_DISK_TOO_LARGE: return "the value is too large for the disk";
    case GLOMERS_DISK_UNREADABLE: return "the stored value is unreadable";
    }
    return "the disk has failed";
}

glomers_disk_result glomers_disk_read_bytes(const char *key, char **bytes, size_t *length) {
    contract_disk_value read;
    contract_disk_read(key, strlen(key), &read);
    bool is_there = !read.is_error && read.value.is_there;
    *bytes = is_there ? read.value.bytes.bytes : NULL;
    *length = is_there ? read.value.bytes.length : 0;
    return result_of(read.is_error, read.error);
}

glomers_disk_result glomers_disk_read(const char *key, cJSON **value) {
    char *bytes;
    size_t length;
    *value = NULL;
    glomers_disk_result result = glomers_disk_read_bytes(key, &bytes, &length);
    if (bytes == NULL) return result;
    *value = cJSON_ParseWithLength(bytes, length);
    free(bytes);
    return *value == NULL ? GLOMERS_DISK_UNREADABLE : GLOMERS_DISK_OK;
}

/* Takes over the entries. NULL if a value is no JSON. */
static cJSON *object_of(contract_entry *entries, size_t count) {
    cJSON *object = cJSON_CreateObject();
    for (size_t i = 0; i < count; i++) {
        cJSON *value = object == NULL ? NULL : cJSON_ParseWithLength(entries[i].value.bytes, entries[i].value.length);
        if (value == NULL) {
            cJSON_Delete(object);
            object = NULL;
        } else {
            cJSON_AddItemToObject(object, entries[i].key.bytes, value);
        }
        free(entries[i].key.bytes);
        free(entries[i].value.bytes);
    }
    free(entries);
    return object;
}

glomers_disk_result glomers_disk_scan_range(const char *start, const char *end, uint32_t limit, cJSON **found) {
    contract_disk_entries read;
    contract_disk_scan(start, strlen(start), end != NULL, end, end == NULL ? 0 : strlen(end), limit, &read);
    *found = read.is_error ? NULL : object_of(read.entries, read.count);
    if (read.is_error) return result_of(true, read.error);
    return *found == NULL ? GLOMERS_DISK_UNREADABLE : GLOMERS_DISK_OK;
}

glomers_disk_result glomers_disk_scan(const char *prefix, cJSON **found) {
    /* The first key behind all that begin like this: the last letter that has a successor is replaced by it. */
    char *end = strdup(prefix);
    if (end == NULL) abort();
    size_t length = strlen(end);
    while (length > 0 && (unsigned char)end[length - 1] == 0xFF) length--;
    if (length > 0) {
        end[length - 1]++;
        end[length] = '\0';
    }
    glomers_disk_result result = glomers_disk_scan_range(prefix, length > 0 ? end : NULL, UINT32_MAX, found);
    free(end);
    return result;
}

glomers_disk_result glomers_disk_write_bytes(const char *key, const void *bytes, size_t length) {
    contract_disk_written written;
    contract_disk_write(key, strlen(key), bytes, length, &written);
    return result_of(written.is_error, written.error);
}

/* The text of a JSON value, which is freed. */
static contract_string text_of(cJSON *value) {
    char *text = cJSON_PrintUnformatted(value);
    if (text == NULL) abort();
    cJSON_Delete(value);
    return (contract_string){text, strlen(text)};
}

void glomers_disk_remove(const char *key) { contract_disk_remove(key, strlen(key)); }

glomers_disk_result glomers_disk_write_all(const glomers_change *changes, size_t count) {
    contract_change *texts = calloc(count + 1, sizeof *texts);
    if (texts == NULL) abort();
    for (size_t i = 0; i < count; i++) {
        texts[i].key = (contract_string){(char *)changes[i].key, strlen(changes[i].key)};
        if (changes[i].value != NULL) texts[i].value = (contract_value){1, text_of(changes[i].value)};
    }
    contract_disk_written written;
    contract_disk_write_all(texts, count, &written);
    for (size_t i = 0; i < count; i++) free(texts[i].value.bytes.bytes);
    free(texts);
    return result_of(written.is_error, written.error);
}

glomers_disk_result glomers_disk_write(const char *key, cJSON *value) {
    if (value == NULL) abort(); /* It would remove the key. */
    return glomers_disk_write_all(&(glomers_change){key, value}, 1);
}

void (glomers_disk_sync)(glomers_then *then, void *data) { glomers_expect(contract_disk_sync(), then, data); }
