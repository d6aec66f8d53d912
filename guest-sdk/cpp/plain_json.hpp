/* Fast paths for the JSON that most messages consist of: integers, ASCII strings without escapes, and containers of them.
 * The results are those of nlohmann::json, which handles everything else. */
#pragma once

#include <algorithm>
#include <charconv>
#include <string>
#include <string_view>

#include "json_library.hpp"

namespace glomers::plain_json {

inline bool is_plain(char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; }

class Reader {
public:
    /* Returns false if the text is not plain or not valid. `value` is then unspecified. */
    static bool read(const std::string &text, json &value) {
        Reader reader(text.c_str());
        return reader.read_value(value, 0) && reader.at_ == text.c_str() + text.size();
    }

private:
    /* Both are below the limits of json_limits.h, so plain text needs no further check. */
    static constexpr int max_depth = 32, max_digits = 18;

    explicit Reader(const char *text) : at_(text) {}

    void skip_spaces() {
        while (*at_ == ' ') at_++;
    }

    bool accept(char c) {
        skip_spaces();
        if (*at_ != c) return false;
        at_++;
        return true;
    }

    bool read_value(json &value, int depth) {
        skip_spaces();
        switch (*at_) {
        case '{': return depth < max_depth && read_object(value, depth + 1);
        case '[': return depth < max_depth && read_array(value, depth + 1);
        case '"': value = json::value_t::string; return read_string(value.get_ref<std::string &>());
        case 't': value = true; return read_word("true");
        case 'f': value = false; return read_word("false");
        case 'n': value = nullptr; return read_word("null");
        default: return read_integer(value);
        }
    }

    bool read_word(std::string_view word) {
        return std::all_of(word.begin(), word.end(), [this](char c) { return *at_++ == c; });
    }

    /* A fraction or an exponent stays unread, which makes the caller fail. */
    bool read_integer(json &value) {
        bool is_negative = accept('-');
        const char *start = at_;
        std::uint64_t magnitude = 0;
        while (*at_ >= '0' && *at_ <= '9') magnitude = 10 * magnitude + (*at_++ - '0');
        auto digits = at_ - start;
        if (digits == 0 || digits > max_digits || (*start == '0' && (digits > 1 || is_negative))) return false;
        value = is_negative ? json(-static_cast<std::int64_t>(magnitude)) : json(magnitude);
        return true;
    }

    bool read_string(std::string &string) {
        if (!accept('"')) return false;
        const char *start = at_;
        while (is_plain(*at_)) at_++;
        string.assign(start, at_ - start);
        return accept('"');
    }

    bool read_array(json &value, int depth) {
        at_++;
        value = json::value_t::array;
        if (accept(']')) return true;
        do {
            if (!read_value(value.get_ref<json::array_t &>().emplace_back(), depth)) return false;
        } while (accept(','));
        return accept(']');
    }

    bool read_object(json &value, int depth) {
        at_++;
        value = json::value_t::object;
        if (accept('}')) return true;
        do {
            std::string key;
            if (!read_string(key) || !accept(':')) return false;
            if (!read_value(value.get_ref<json::object_t &>()[std::move(key)], depth)) return false;
        } while (accept(','));
        return accept('}');
    }

    const char *at_;
};

class Writer {
public:
    /* Returns false if the value is not plain. `text` is then unspecified. */
    static bool write(const json &value, std::string &text) {
        Writer writer(text);
        if (!writer.write_value(value)) return false;
        text.resize(writer.length_);
        return true;
    }

private:
    explicit Writer(std::string &text) : text_(text) {}

    /* Makes room at the end. Appending to the string would cost a call of memcpy for each token. */
    char *reserve(std::size_t size) {
        constexpr std::size_t spare = 90; /* enough for most messages */
        if (length_ + size > text_.size()) text_.resize(length_ + size + spare);
        return text_.data() + length_;
    }

    void put(char c) {
        *reserve(1) = c;
        length_++;
    }

    bool write_value(const json &value) {
        switch (value.type()) {
        case json::value_t::object: return write_object(value.get_ref<const json::object_t &>());
        case json::value_t::array: return write_array(value.get_ref<const json::array_t &>());
        case json::value_t::string: return write_string(value.get_ref<const std::string &>());
        case json::value_t::number_integer: write_integer(value.get_ref<const std::int64_t &>()); return true;
        case json::value_t::number_unsigned: write_integer(value.get_ref<const std::uint64_t &>()); return true;
        case json::value_t::boolean: return write_word(value.get<bool>() ? "true" : "false");
        case json::value_t::null: return write_word("null");
        default: return false;
        }
    }

    template <typename Integer> void write_integer(Integer number) {
        constexpr std::size_t max_length = 20;
        char *start = reserve(max_length);
        length_ += std::to_chars(start, start + max_length, number).ptr - start;
    }

    bool write_word(std::string_view word) {
        char *at = reserve(word.size());
        for (char c : word) {
            if (!is_plain(c)) return false;
            *at++ = c;
        }
        length_ += word.size();
        return true;
    }

    bool write_string(const std::string &string) {
        put('"');
        if (!write_word(string)) return false;
        put('"');
        return true;
    }

    bool write_array(const json::array_t &array) {
        put('[');
        for (const json &element : array) {
            if (&element != &array.front()) put(',');
            if (!write_value(element)) return false;
        }
        put(']');
        return true;
    }

    bool write_object(const json::object_t &object) {
        put('{');
        for (const auto &[key, value] : object) {
            if (&key != &object.begin()->first) put(',');
            if (!write_string(key)) return false;
            put(':');
            if (!write_value(value)) return false;
        }
        put('}');
        return true;
    }

    std::string &text_;
    std::size_t length_ = 0;
};

} // namespace glomers::plain_json
