package glomers

// This file finds the parts of a saved state's JSON without decoding them. It does not validate the text, because loading does.

import (
	"bytes"
	"encoding/json"
	"iter"
	"unicode/utf8"
)

// cursor is a position in a JSON text.
type cursor struct {
	text []byte
	at   int
}

// peek skips whitespace, and returns the next byte, or 0 at the end.
func (c *cursor) peek() byte {
	for ; c.at < len(c.text); c.at++ {
		if b := c.text[c.at]; b > ' ' || (b != ' ' && b != '\n' && b != '\t' && b != '\r') {
			return b
		}
	}
	return 0
}

// take moves past the next byte if it is b.
func (c *cursor) take(b byte) bool {
	if (c.at < len(c.text) && c.text[c.at] == b) || c.peek() == b {
		c.at++
		return true
	}
	return false
}

// takeText moves past a text if it comes next, without whitespace.
func (c *cursor) takeText(text string) bool {
	end := c.at + len(text)
	if end > len(c.text) || string(c.text[c.at:end]) != text {
		return false
	}
	c.at = end
	return true
}

// value moves past the next value, and returns its text.
func (c *cursor) value() []byte {
	first := c.peek()
	text, start, at := c.text, c.at, c.at
	if first != '"' && first != '[' && first != '{' {
		for at < len(text) && text[at] > ' ' && text[at] != ',' && text[at] != ']' && text[at] != '}' {
			at++
		}
		c.at = at
		return text[start:at]
	}
	for depth := 0; at < len(text) && (depth > 0 || at == start); at++ {
		switch text[at] {
		case '"':
			for at++; at < len(text) && text[at] != '"'; at++ {
				if text[at] == '\\' {
					at++
				}
			}
		case '[', '{':
			depth++
		case ']', '}':
			depth--
		}
	}
	c.at = min(at, len(text))
	return text[start:c.at]
}

// string reads a valid string. The result may be a part of the text.
func (c *cursor) string() (content []byte, ok bool) {
	if c.peek() != '"' {
		return nil, false
	}
	text, end, bits := c.text, c.at+1, byte(0)
	for ; end < len(text) && text[end] != '"' && text[end] != '\\' && text[end] >= ' '; end++ {
		bits |= text[end]
	}
	if content = text[c.at+1 : end]; end < len(text) && text[end] == '"' && (bits < utf8.RuneSelf || utf8.Valid(content)) {
		c.at = end + 1
		return content, true
	}
	var unquoted string
	err := json.Unmarshal(c.value(), &unquoted)
	return []byte(unquoted), err == nil
}

// members yields the name and the text of each member of an object. Any other value has none.
func members(object []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		c := cursor{text: object}
		for hasNext := c.take('{'); hasNext; hasNext = c.take(',') {
			if name, ok := c.string(); !ok || !c.take(':') || !yield(name, c.value()) {
				return
			}
		}
	}
}

func membersOf(object []byte) (byName map[string][]byte) {
	for name, value := range members(object) {
		if byName == nil {
			byName = map[string][]byte{}
		}
		byName[string(name)] = value
	}
	return byName
}

type member struct{ name, value []byte }

// appendMembers is for the object of a struct, whose few members are not worth a map.
func appendMembers(list []member, object []byte) []member {
	for name, value := range members(object) {
		list = append(list, member{name, value})
	}
	return list
}

// memberNamed returns nil if there is no such member. With ignoresCase, it falls back to another case, as json.Unmarshal does.
func memberNamed(list []member, name string, ignoresCase bool) []byte {
	for i := len(list) - 1; i >= 0; i-- {
		if string(list[i].name) == name {
			return list[i].value
		}
	}
	var similar member
	for _, other := range list {
		if ignoresCase && bytes.EqualFold(other.name, []byte(name)) && (similar.name == nil || bytes.Compare(other.name, similar.name) <= 0) {
			similar = other
		}
	}
	return similar.value
}

// element returns the next element of the array that began at position 0. It returns nil after the last one, and for any other value.
func (c *cursor) element() []byte {
	if (c.at == 0 && c.take('[') && c.peek() != ']') || c.take(',') {
		return c.value()
	}
	c.at = len(c.text)
	return nil
}
