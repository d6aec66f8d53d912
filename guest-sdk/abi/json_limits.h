/* Finds the parts of a JSON text that the C and C++ parsers cannot represent, so that they are refused, not altered. */
#ifndef GLOMERS_JSON_LIMITS_H
#define GLOMERS_JSON_LIMITS_H

#include <stdbool.h>
#include <stddef.h>
#include <string.h>

/* Records and peer messages may be nested deeper than a client's request, because they wrap its values. */
enum { GLOMERS_MAX_REQUEST_DEPTH = 128, GLOMERS_MAX_STORED_DEPTH = 160 };

typedef struct {
    int depth;
    bool has_nul;
    /* An integer that fits neither int64_t nor uint64_t. */
    bool has_big_integer;
} glomers_json_profile;

/* The length of the number at the start of a text. Zig's `strspn` would first measure the whole text. */
static inline size_t glomers_number_length(const char *text, bool only_integer) {
    const char *end = text;
    while ((*end >= '0' && *end <= '9') || *end == '-' ||
           (!only_integer && (*end == '+' || *end == '.' || *end == 'e' || *end == 'E'))) {
        end++;
    }
    return (size_t)(end - text);
}

static inline bool glomers_is_big_integer(const char *number, size_t length) {
    const char *limit = *number == '-' ? "-9223372036854775808" : "18446744073709551615";
    if (length < strlen(limit) || glomers_number_length(number, true) < length) return false;
    return length > strlen(limit) || memcmp(number, limit, length) > 0;
}

/* Scans a NUL-terminated text. */
static inline glomers_json_profile glomers_profile_json(const char *text) {
    glomers_json_profile profile = {0, false, false};
    int depth = 0;
    bool in_string = false;
    for (const char *at = text; *at != '\0'; at++) {
        if (*at == '\\' && at[1] != '\0') {
            profile.has_nul |= strncmp(++at, "u0000", 5) == 0;
        } else if (*at == '"') {
            in_string = !in_string;
        } else if (in_string) {
            continue;
        } else if (*at == '[' || *at == '{') {
            if (++depth > profile.depth) profile.depth = depth;
        } else if (*at == ']' || *at == '}') {
            depth--;
        } else if (*at == '-' || (*at >= '0' && *at <= '9')) {
            size_t length = glomers_number_length(at, false);
            profile.has_big_integer |= glomers_is_big_integer(at, length);
            at += length - 1;
        }
    }
    return profile;
}

/* The nesting limit for a message from this sender. The names of clients start with `c`. */
static inline int glomers_max_depth_from(const char *src) {
    return *src == 'c' ? GLOMERS_MAX_REQUEST_DEPTH : GLOMERS_MAX_STORED_DEPTH;
}

#endif
