package glomers

import (
	"bytes"
	"encoding/json"
)

var useNumber bool

// UseNumber makes the SDK decode a number into an interface value as a [json.Number], which keeps every digit, instead
// of a float64. It applies to [Message.Decode], the key-value services, the disk and migration. Call it before [Node.Run].
func UseNumber() { useNumber = true }

// unmarshalGenerally is [json.Unmarshal], subject to [UseNumber].
func unmarshalGenerally(text []byte, v any) error {
	// A decoder would accept trailing data, so invalid text is left to json.Unmarshal.
	if !useNumber || !json.Valid(text) {
		return json.Unmarshal(text, v)
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	return decoder.Decode(v)
}
