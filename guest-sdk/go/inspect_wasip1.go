package glomers

import (
	"log/slog"
	"unsafe"
)

// picture keeps alive the text that the host reads after onInspect, and picked says where it lies.
var (
	picture string
	picked  struct{ text, length uint32 }
)

//go:wasmexport glomers:node/inspect@0.1.1#state
func onInspect() unsafe.Pointer {
	picture = running.shown()
	picked.text, picked.length = addressOf(picture), uint32(len(picture))
	return unsafe.Pointer(&picked)
}

// shown is the node's state as JSON.
func (n *Node) shown() string {
	if n.inspect == nil && n.state == nil {
		return "null"
	}
	text, err := unnoticed(func() ([]byte, error) {
		if n.inspect == nil {
			return marshal(n.state)
		}
		return marshal(n.inspect())
	})
	if err != nil {
		slog.Error("the state cannot be inspected", "error", err)
		return "null"
	}
	return valid(asString(text))
}
