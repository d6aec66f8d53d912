package glomers

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"sync/atomic"
	"unicode/utf8"
	"unsafe"
)

// Message is what one node says to another. The body is JSON, as its sender wrote it.
type Message struct {
	Src  string          `json:"src,omitempty"`
	Dest string          `json:"dest,omitempty"`
	Body json.RawMessage `json:"body,omitempty"`

	request     uint64
	wantsAnswer bool
}

// MarshalJSON adds which request it is, so that a message in a node's state can still be answered after a swap.
func (m Message) MarshalJSON() ([]byte, error) {
	kept := keptMessage{plainMessage: plainMessage(m)}
	if m.wantsAnswer {
		kept.Request = &m.request
	}
	return json.Marshal(kept)
}

// UnmarshalJSON reads what MarshalJSON has written.
func (m *Message) UnmarshalJSON(text []byte) error {
	var kept keptMessage
	if err := json.Unmarshal(text, &kept); err != nil {
		return err
	}
	*m = Message(kept.plainMessage)
	if kept.Request != nil {
		m.request, m.wantsAnswer = *kept.Request, true
	}
	return nil
}

type plainMessage Message

type keptMessage struct {
	plainMessage
	Request *uint64 `json:"request,omitempty"`
}

// MessageBody holds the fields that every body may have, to be embedded in a program's own.
type MessageBody struct {
	Type string `json:"type,omitempty"`
	// The sender's number for a request, and that of the request in an answer. The host sets both, whatever a program writes.
	MsgID     int `json:"msg_id,omitempty"`
	InReplyTo int `json:"in_reply_to,omitempty"`
	// Of an error.
	Code int    `json:"code,omitempty"`
	Text string `json:"text,omitempty"`
}

// InitMessageBody is the body of the message that a handler for "init" gets.
type InitMessageBody struct {
	MessageBody
	NodeID  string   `json:"node_id,omitempty"`
	NodeIDs []string `json:"node_ids,omitempty"`
}

// Decode reads the body into v, as [json.Unmarshal]. If the body does not fit, the error is one that a handler
// can return as it is: error 12.
func (m *Message) Decode(v any) error {
	if err := unmarshal(m.Body, v); err != nil {
		return NewRPCError(MalformedRequest, err.Error())
	}
	return nil
}

// Type returns the body's type, or an empty string if it has none.
func (m *Message) Type() string {
	typ, _ := typeOf(m.Body)
	return typ
}

// expiredUntil is the last request of a client that the host has forgotten. It forgets them in the order of their numbers.
var expiredUntil atomic.Uint64

// Expired tells whether the sender is a client that has given up, because its request has gone unanswered for 4.9 s (see
// host --request-timeout). An answer would be dropped now, since a node must not write to a client that is gone. A handler
// that may take that long should answer earlier, with the code [Timeout] if the outcome is not known; for instance with a
// [context.WithTimeout] around its calls.
func (m *Message) Expired() bool {
	isClient := strings.HasPrefix(m.Src, "c")
	return isClient && m.wantsAnswer && m.request <= expiredUntil.Load()
}

// RPCError returns the error that the body reports, or nil.
func (m *Message) RPCError() *RPCError {
	var body MessageBody
	if err := unmarshal(m.Body, &body); err != nil {
		return NewRPCError(Crash, err.Error())
	}
	if body.Type != "error" {
		return nil
	}
	return NewRPCError(body.Code, body.Text)
}

// typeOf finds a body's type without decoding the rest, which the handler does: this saves a third of the time an event
// takes. Of several types the last counts, as for [json.Unmarshal]. The host has checked that the body is a JSON object.
func typeOf(body []byte) (typ string, ok bool) {
	depth := 0
	var found []byte // begins with the type's value
	for i := 0; i < len(body); i++ {
		switch body[i] {
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		case '"':
			end := stringEnd(body, i)
			text := body[i:end]
			isEscaped := bytes.IndexByte(text, '\\') >= 0 // and may say "type" too
			if depth == 1 && (isEscaped || string(text) == `"type"`) {
				value, isKey := bytes.CutPrefix(bytes.TrimLeft(body[end:], space), []byte(":"))
				if isKey && isEscaped {
					return typeOfDecoded(body)
				}
				if isKey {
					found = bytes.TrimLeft(value, space)
				}
			}
			i = end - 1
		}
	}
	if found == nil {
		return typeOfDecoded(body)
	}
	return stringAt(found)
}

// typeOfDecoded is typeOf for a body with keys that are not written as they are, or without the key "type". As in
// Maelstrom's library, that key may then have any case, because a struct without JSON tags is sent with "Type".
func typeOfDecoded(body []byte) (typ string, ok bool) {
	// A map, because the fields of a struct take keys in other cases too.
	var fields map[string]json.RawMessage
	if json.Unmarshal(body, &fields) != nil {
		return "", false
	}
	if exact, ok := fields["type"]; ok {
		return stringAt(exact)
	}
	var folded struct{ Type json.RawMessage }
	_ = json.Unmarshal(body, &folded) // It has just been decoded.
	return stringAt(folded.Type)
}

const space = " \t\r\n"

// stringEnd returns where the string ends that starts with the quote at start.
func stringEnd(text []byte, start int) int {
	for i := start + 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			return i + 1
		}
	}
	return len(text)
}

// stringAt reads the string that text begins with, if it does.
func stringAt(text []byte) (value string, ok bool) {
	content, ok := (&cursor{text: text}).string()
	return string(content), ok
}

// valid turns a text into UTF-8, since the host ends a node that sends anything else. Go's strings may hold any bytes, and
// so may raw JSON.
func valid(text string) string {
	if utf8.ValidString(text) {
		return text
	}
	return strings.ToValidUTF8(text, "\uFFFD")
}

// encode makes a body's text.
func encode(body any) (string, error) {
	text, err := marshal(body)
	if err != nil {
		return "", err
	}
	if text[0] != '{' {
		return "", errors.New("the body of a message must be a JSON object")
	}
	return valid(asString(text)), nil
}

// asString makes a string of bytes that nobody will change, without a copy.
func asString(bytes []byte) string {
	return unsafe.String(unsafe.SliceData(bytes), len(bytes))
}
