/*
 * The node's disk: what it remembers after a crash. A key is a string, its value is JSON or bytes.
 *
 *     static void answer(const glomers_outcome *outcome, void *data) { ... }
 *
 *     if (glomers_disk_write("sum", cJSON_CreateNumber(sum)) == GLOMERS_DISK_OK) glomers_disk_sync(answer, data);
 *
 * What is written can be read at once, but it lasts only when a glomers_disk_sync that was called after it has called back:
 * whoever answers before that promises what a crash can take back. Of what was written later a crash may keep some and lose
 * some, in any order. glomers_init finds what has lasted.
 */
#ifndef GLOMERS_DISK_H
#define GLOMERS_DISK_H

#include "glomers.h"

typedef enum {
    GLOMERS_DISK_OK,
    GLOMERS_DISK_FULL,       /* There is no room for it. Nothing was written. */
    GLOMERS_DISK_TOO_LARGE,  /* A key or a value is longer than the host allows. Nothing was written. */
    GLOMERS_DISK_UNREADABLE, /* What was written there is damaged, or no JSON. Another write makes it good again. */
} glomers_disk_result;

/* The same for people. */
const char *glomers_disk_text(glomers_disk_result result);

/* The value of a key, to be freed by the caller; NULL if it has none, or if the result is an error. */
glomers_disk_result glomers_disk_read(const char *key, cJSON **value);
glomers_disk_result glomers_disk_read_bytes(const char *key, char **bytes, size_t *length);

/*
 * All keys that begin like this, with their values, as an object to be freed by the caller. It is in the order of the keys,
 * in which numbers need leading zeros:
 *
 *     const cJSON *value;
 *     cJSON_ArrayForEach(value, found) use(value->string, value);
 */
glomers_disk_result glomers_disk_scan(const char *prefix, cJSON **found);

/* The same for keys from `start` on, up to `end` but without it, and no more than `limit`. NULL: there is no end. */
glomers_disk_result glomers_disk_scan_range(const char *start, const char *end, uint32_t limit, cJSON **found);

/* Sets the value of a key. */
glomers_disk_result glomers_disk_write(const char *key, cJSON *value);

/* The same with bytes, of which a crash may keep only the beginning: for what is written once and tells where it ends. */
glomers_disk_result glomers_disk_write_bytes(const char *key, const void *bytes, size_t length);

/* Removes a key, if it is there. */
void glomers_disk_remove(const char *key);

typedef struct {
    const char *key;
    cJSON *value; /* NULL removes the key. */
} glomers_change;

/* Makes all of these changes, and a crash keeps all or none of them. */
glomers_disk_result glomers_disk_write_all(const glomers_change *changes, size_t count);

/* Calls back when everything that was written before lasts. There is no other outcome. */
void glomers_disk_sync(glomers_then *then, void *data);
#define glomers_disk_sync(...) GLOMERS_HERE_(glomers_disk_sync(__VA_ARGS__))

#endif
