/* Reads and writes small integers for cJSON, which would otherwise spend most of its time in strtod and sprintf. */
#ifndef GLOMERS_JSON_INTEGERS_H
#define GLOMERS_JSON_INTEGERS_H

#include <stddef.h>

/* Reads an unsigned integer of up to nine digits that ends an element or a field. Returns its length, or 0 for any other text. */
static inline size_t glomers_read_digits(const unsigned char *text, size_t available, int *value) {
    size_t length = 0;
    int number = 0;
    while (length < available && length < 9 && text[length] >= '0' && text[length] <= '9') {
        number = 10 * number + (text[length++] - '0');
    }
    *value = number;
    if (length == available) return 0;
    return text[length] == ',' || text[length] == ']' || text[length] == '}' ? length : 0;
}

static inline size_t glomers_count_digits(unsigned value) {
    size_t count = 1;
    for (unsigned long long limit = 10; value >= limit; limit *= 10) count++;
    return count;
}

/* Writes the `count` digits of a value, and a NUL. */
static inline void glomers_write_digits(unsigned char *text, size_t count, unsigned value) {
    text[count] = '\0';
    for (; count > 0; value /= 10) text[--count] = (unsigned char)('0' + value % 10);
}

#endif
