// Tells a successful read of a damaged value from an error that a server reports like a success.

package main

import (
	"strings"
	"unicode"
)

// shapeOf returns a reply to a read without its value and its numbers, and that value as it is written.
func shapeOf(op operation, answer reply, isLenient bool) (shape, value string, isMatch bool) {
	for _, pattern := range table["read_ok"] {
		if m := (matcher{op: op, isLenient: isLenient}); m.reply(pattern, answer) {
			rest := strings.Replace(strings.Replace(answer.body, m.written, "", 1), op.key, "", 1)
			return answer.status + strings.Map(withoutDigits, strings.Join(strings.Fields(rest), "")), m.written, true
		}
	}
	return "", "", false
}

// rememberShape notes what the server's successful reads look like.
func (c *cluster) rememberShape(op operation, answer reply) {
	shape, _, _ := shapeOf(op, answer, false)
	c.lock.Lock()
	defer c.lock.Unlock()
	c.shapes = append(c.shapes[max(0, len(c.shapes)-8):], shape)
}

// hasDamagedValue is for an unrecognized reply to a read. It must differ from a successful one only in its value, and that must not be
// words, which may be an error message. RESP marks its errors. With `missing = []`, the table says that replies are ambiguous.
func (c *cluster) hasDamagedValue(op operation, answer reply) bool {
	shape, value, isMatch := shapeOf(op, answer, true)
	isError := hasWords(value)
	if table.text("protocol") == "resp" {
		isError = isError && strings.HasPrefix(value, "-")
	}
	if !isMatch || isError || table["missing"] == nil {
		return false
	}
	c.lock.Lock()
	defer c.lock.Unlock()
	for _, known := range c.shapes {
		if known == shape {
			return true
		}
	}
	return false
}

// hasWords finds two letters in a row, apart from the start of an encoded value.
func hasWords(text string) bool {
	if digits, isEncoded := strings.CutPrefix(text, "x"); isEncoded {
		text = strings.TrimLeft(digits, "0123456789abcdef")
	}
	wasLetter := false
	for _, character := range text {
		if wasLetter && unicode.IsLetter(character) {
			return true
		}
		wasLetter = unicode.IsLetter(character)
	}
	return false
}
