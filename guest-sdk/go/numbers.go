package glomers

import (
	"bytes"
	"encoding/json"
)

var useNumber bool

// UseNumber makes the SDK decode a number into an interface value as a [json.Number], which keeps every digit, instead
// of a float64. It applies to [Message.Decode], the key-value services, the disk and migration. Call it before [Node.Run].
func UseNumber() { useNumber = true }

// unmarshal is [json.Unmarshal], subject to [UseNumber].
func unmarshal(text []byte, v any) error {
	if decodePlain(text, v) {
		return nil
	}
	// A decoder would accept trailing data, so invalid text is left to json.Unmarshal.
	if !useNumber || !json.Valid(text) {
		return json.Unmarshal(text, v)
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	return decoder.Decode(v)
}
