// An echo node in plain C. It copies the text of the fields that it needs, and logs each request to a file.
#include <stdio.h>
#include <string.h>

// Copies the value of a field: a string with its quotes, or a number.
static const char *field(const char *line, const char *key, char value[128]) {
    const char *start = strstr(line, key);
    if (start == NULL) return "null";
    start += strlen(key);
    snprintf(value, 128, "%.*s", (int)strcspn(start, ",}"), start);
    return value;
}

int main(void) {
    char line[1024], src[128], dest[128], id[128], echo[128];
    FILE *log = fopen("/tmp/requests.log", "a");
    if (log == NULL) return 1;
    while (fgets(line, sizeof line, stdin) != NULL) {
        fputs(line, log);
        printf("{\"src\":%s,\"dest\":%s,\"body\":{\"in_reply_to\":%s,", field(line, "\"dest\":", dest),
               field(line, "\"src\":", src), field(line, "\"msg_id\":", id));
        if (strstr(line, "\"init\"") != NULL) {
            puts("\"type\":\"init_ok\"}}");
        } else {
            printf("\"type\":\"echo_ok\",\"echo\":%s}}\n", field(line, "\"echo\":", echo));
        }
        fflush(stdout);
    }
    return fclose(log);
}
