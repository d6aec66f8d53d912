/* Compares the SDK's reader and writer with nlohmann::json, on generated texts and damaged copies of them. */
#include <cassert>
#include <cstdlib>

#include "internal.hpp"
#include "json_limits.h"

using namespace glomers;

static const char *one_of(std::initializer_list<const char *> choices) { return choices.begin()[std::rand() % choices.size()]; }

static std::string generate(int depth) {
    int kind = std::rand() % (depth < 3 ? 6 : 3);
    if (kind == 0) return std::to_string(1LL * std::rand() * (std::rand() - RAND_MAX / 2) / (1LL << std::rand() % 62));
    if (kind == 1) return one_of({"true", "false", "null", "0", " 7 ", "\"\"", "\" a long / plain text \""});
    if (kind == 2) {
        return one_of({"-0", "01", "- 1", "1.0", "1e2", "18446744073709551615", "18446744073709551616", "-9223372036854775808",
                       "\"\\n\\\"\"", "\"é\"", "\"\\u0000\""});
    }
    std::string text = kind == 3 ? "[" : "{";
    for (int left = std::rand() % 4; left > 0; left--) {
        if (kind != 3) text += one_of({"\"b\":", " \"a\" : ", "\"\":"});
        text += generate(depth + 1) + (left > 1 ? "," : "");
    }
    return text + (kind == 3 ? "]" : "}");
}

static bool have_same_types(const json &a, const json &b) {
    return a.type() == b.type() && (!a.is_structured() || std::equal(a.begin(), a.end(), b.begin(), have_same_types));
}

static std::string dump(const json &value) { return value.dump(-1, ' ', false, json::error_handler_t::replace); }

static void compare(const std::string &text) {
    json read = parse(text), expected = json::value_t::discarded;
    if (!glomers_profile_json(text.c_str()).has_big_integer) expected = json::parse(text, nullptr, false);
    assert(dump(read) == dump(expected) && have_same_types(read, expected));
    assert(text_of(expected) == dump(expected) && text_of(text) == dump(text));
}

Plugin glomers::plugin() {
    Plugin plugin;
    plugin.on["compare"] = [](const Message &message) {
        std::srand(1);
        for (int i = 0; i < 3000; i++) {
            std::string text = generate(0);
            compare(text);
            compare(text.substr(0, std::rand() % text.size()));
            text[std::rand() % text.size()] = static_cast<char>(std::rand());
            compare(text);
        }
        message.request.reply({{"type", "compare_ok"}});
    };
    return plugin;
}
