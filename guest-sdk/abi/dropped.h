/* Logs the one-way messages that reach no handler: the first for each reason, and every thousandth of all. */
#ifndef GLOMERS_DROPPED_H
#define GLOMERS_DROPPED_H

#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "contract.h"

static inline bool glomers_should_log_drop(const char *reason) {
    enum { MAX_REASONS = 32, INTERVAL = 1000 };
    static uint64_t seen[MAX_REASONS], drops;
    static size_t seen_count;
    uint64_t hash = 0;
    for (const char *at = reason; *at != '\0'; at++) hash = hash * 257 + (unsigned char)*at;
    bool is_new = seen_count < MAX_REASONS;
    for (size_t i = 0; i < seen_count; i++) is_new = is_new && seen[i] != hash;
    if (is_new) seen[seen_count++] = hash;
    return ++drops % INTERVAL == 0 || is_new;
}

/* The list ends with NULL. This avoids printf, which would enlarge every plugin. */
static inline void glomers_warn_joined(const char *const *parts) {
    enum { LEVEL_WARN = 3 };
    size_t size = 1;
    for (size_t i = 0; parts[i] != NULL; i++) size += strlen(parts[i]);
    char *line = (char *)calloc(size, 1);
    if (line == NULL) return;
    for (size_t i = 0; parts[i] != NULL; i++) strcat(line, parts[i]);
    contract_log(LEVEL_WARN, line, size - 1);
    free(line);
}

static inline void glomers_log_malformed(const char *src, const char *reason) {
    const char *parts[] = {"message from ", src, " dropped: ", reason, NULL};
    if (glomers_should_log_drop(reason)) glomers_warn_joined(parts);
}

static inline void glomers_log_unhandled(const char *src, const char *type) {
    const char *parts[] = {"message from ", src, " dropped: no handler for \"", type, "\"", NULL};
    if (glomers_should_log_drop(type)) glomers_warn_joined(parts);
}

#endif
