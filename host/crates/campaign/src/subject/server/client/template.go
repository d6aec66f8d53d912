// Puts keys and values into requests. The checker compares JSON values, and a server stores text, so each value travels as a
// word of digits and letters. No server can then trim, split, round or unescape it.

package main

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"strconv"
	"strings"
)

// A float64 holds an integer of this many digits exactly.
const maxDigits = 15

// encode keeps a small natural number. Any other value becomes "x" and its JSON text in hexadecimal.
func encode(value json.RawMessage) string {
	if isNumber(string(value)) {
		return string(value)
	}
	return "x" + hex.EncodeToString(value)
}

// decode returns nil for a word that encode cannot have made.
func decode(word string) json.RawMessage {
	if isNumber(word) {
		return json.RawMessage(word)
	}
	digits, isEncoded := strings.CutPrefix(word, "x")
	if value, err := hex.DecodeString(digits); isEncoded && err == nil && json.Valid(value) {
		return value
	}
	return nil
}

func isNumber(word string) bool {
	number, err := strconv.ParseUint(word, 10, 64)
	return err == nil && len(word) <= maxDigits && strconv.FormatUint(number, 10) == word
}

// field returns the text and the length of the placeholder with which the template begins. The length is 0 if there is none.
func (op operation) field(template string) (string, int) {
	end := strings.IndexByte(template, '}')
	if end < 0 || template[0] != '{' {
		return "", 0
	}
	name, isBase64 := strings.CutSuffix(template[1:end], ":base64")
	var text string
	switch name {
	case "key":
		text = op.key
	case "value", "to":
		text = op.value
	case "from":
		text = op.from
	case "length":
		text = strconv.Itoa(len(op.value))
	case "id":
		text = strconv.Itoa(op.id)
	default:
		return "", 0
	}
	if isBase64 {
		text = base64.StdEncoding.EncodeToString([]byte(text))
	}
	return text, end + 1
}

// escape adapts a field to its place, which follows the text before it.
type escape func(field, before string) string

func (op operation) fill(template string, escape escape) string {
	var filled strings.Builder
	for template != "" {
		text, length := op.field(template)
		if length == 0 {
			filled.WriteByte(template[0])
		} else {
			filled.WriteString(escape(text, filled.String()))
		}
		template = template[max(length, 1):]
	}
	return filled.String()
}

func verbatim(field, _ string) string {
	return field
}

// Only Base64 has such characters.
var urlEscapes = strings.NewReplacer("+", "%2B", "/", "%2F", "=", "%3D")

func inURL(field, _ string) string {
	return urlEscapes.Replace(field)
}

// inJSON quotes a field that is neither a number nor inside a string.
func inJSON(field, before string) string {
	if isNumber(field) || endsInString(before) {
		return field
	}
	return `"` + field + `"`
}

func endsInString(text string) (isInside bool) {
	for place := 0; place < len(text); place++ {
		if text[place] == '\\' {
			place++
		} else if text[place] == '"' {
			isInside = !isInside
		}
	}
	return isInside
}

// isJSON tells an object or an array from a placeholder or other text.
func isJSON(template string) bool {
	rest, isObject := strings.CutPrefix(template, "{")
	rest = strings.TrimSpace(rest)
	return isObject && (strings.HasPrefix(rest, `"`) || rest == "}") || strings.HasPrefix(template, "[")
}
