// Matches replies against the table's patterns. A pattern is text with wildcards, or JSON whose fields the reply must have.

package main

import (
	"encoding/base64"
	"encoding/json"
	"strings"
)

// matcher holds the operation whose fields a pattern can name. For a read, {value} captures the value instead.
type matcher struct {
	op       operation
	captured string
	// The captured value as the reply has it.
	written string
	// Whether {value} also captures text that no client wrote.
	isLenient bool
}

func matchAny(patterns []string, op operation, answer reply) (value string, isMatch bool) {
	for _, pattern := range patterns {
		if m := (matcher{op: op}); m.reply(pattern, answer) {
			return m.captured, true
		}
	}
	return "", false
}

func (m *matcher) reply(pattern string, answer reply) bool {
	pattern = normalize(pattern)
	if answer.status != "" {
		status, rest := cutWord(pattern)
		for place := range answer.status {
			if len(status) != len(answer.status) || status[place] != 'x' && status[place] != answer.status[place] {
				return false
			}
		}
		// 202 Accepted promises nothing, so only a pattern that names it can match.
		if answer.status == "202" && status != "202" && m.op.kind != "join" {
			return false
		}
		// Many servers report errors in the body of a 200, so a bare 2xx matches only an empty one.
		if pattern = rest; pattern == "" && status[0] != '2' {
			return true
		}
	}
	if isJSON(pattern) {
		if wanted, isValid := parseJSON(m.quoteFields(pattern)); isValid {
			found, isValid := parseJSON(answer.body)
			return isValid && m.json(wanted, found)
		}
	}
	return m.text(pattern, answer.body)
}

// quoteFields makes a pattern such as {"value": {value}} valid JSON.
func (m *matcher) quoteFields(pattern string) (quoted string) {
	for pattern != "" {
		_, length := m.op.field(pattern)
		if length > 0 && !endsInString(quoted) {
			quoted += `"` + pattern[:length] + `"`
		} else {
			quoted += pattern[:max(length, 1)]
		}
		pattern = pattern[max(length, 1):]
	}
	return quoted
}

func parseJSON(text string) (value any, isValid bool) {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	err := decoder.Decode(&value)
	return value, err == nil && json.Valid([]byte(text))
}

// json ignores other fields of an object. A string in the pattern is a text pattern for a string or a number.
func (m *matcher) json(wanted, found any) bool {
	switch wanted := wanted.(type) {
	case map[string]any:
		fields, isObject := found.(map[string]any)
		for name, inner := range wanted {
			if field, exists := fields[m.op.fill(name, verbatim)]; !exists || !m.json(inner, field) {
				return false
			}
		}
		return isObject && (len(wanted) > 0 || len(fields) == 0)
	case []any:
		items, isArray := found.([]any)
		if !isArray || len(items) != len(wanted) {
			return false
		}
		for place, inner := range wanted {
			if !m.json(inner, items[place]) {
				return false
			}
		}
		return true
	case string:
		if number, isNumber := found.(json.Number); isNumber {
			found = number.String()
		}
		text, isText := found.(string)
		return wanted == "*" || isText && m.text(wanted, text)
	}
	return wanted == found
}

// text matches the whole text. A wildcard never takes part of a field that is next to it.
func (m *matcher) text(pattern, text string) bool {
	for pattern != "" {
		field, length := m.op.field(pattern)
		switch {
		case pattern[0] == '*':
			return m.wildcard(strings.TrimLeft(pattern, "*"), text)
		case length > 0 && m.isLenient && strings.HasPrefix(pattern, "{value"):
			return m.captureAny(pattern[length:], text)
		case length > 0 && m.op.kind == "read" && strings.HasPrefix(pattern, "{value"):
			if field = m.capture(text, pattern[:length] != "{value}"); field == "" {
				return false
			}
		case length == 0:
			field = pattern[:1]
		}
		rest, hasField := strings.CutPrefix(text, field)
		if !hasField || length > 0 && isInsideWord(text, len(field)) {
			return false
		}
		pattern, text = pattern[max(length, 1):], rest
	}
	return text == ""
}

func (m *matcher) wildcard(pattern, text string) bool {
	_, length := m.op.field(pattern)
	for place := 0; place <= len(text); place++ {
		if !(length > 0 && isInsideWord(text, place)) && m.text(pattern, text[place:]) {
			return true
		}
	}
	return false
}

// capture returns the value with which the text begins, as it is written there, or "" if there is none.
func (m *matcher) capture(text string, isBase64 bool) string {
	end := 0
	for end < len(text) && (isWordByte(text[end]) || isBase64 && strings.IndexByte("+/=", text[end]) >= 0) {
		end++
	}
	word := text[:end]
	if isBase64 {
		bytes, _ := base64.StdEncoding.DecodeString(word)
		word = string(bytes)
	}
	if decode(word) == nil {
		return ""
	}
	m.captured, m.written = word, text[:end]
	return text[:end]
}

// captureAny takes the shortest start of the text after which the rest of the pattern matches.
func (m *matcher) captureAny(pattern, text string) bool {
	for end := 0; end <= min(len(text), maxQuotedBytes); end++ {
		if m.text(pattern, text[end:]) {
			m.written = text[:end]
			return true
		}
	}
	return false
}

func isInsideWord(text string, place int) bool {
	return place > 0 && place < len(text) && isWordByte(text[place-1]) && isWordByte(text[place])
}

func isWordByte(b byte) bool {
	return '0' <= b && b <= '9' || 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z'
}

func normalize(text string) string {
	return strings.TrimSpace(strings.ReplaceAll(text, "\r\n", "\n"))
}

// cutWord splits off the first word.
func cutWord(text string) (word, rest string) {
	text = strings.TrimSpace(text)
	if end := strings.IndexAny(text, " \t\r\n"); end >= 0 {
		return text[:end], strings.TrimSpace(text[end:])
	}
	return text, ""
}
