package glomers

import (
	"errors"
	"fmt"
	"math"
	"sync/atomic"
)

// Migrate lets the plugin be swapped while its node runs, for a new version of itself or for another plugin that understands
// its state. It is for main, before [Node.Run].
//
// The state is a pointer to all that a successor has to know. [json.Marshal] saves it, and [json.Unmarshal] reads it in the
// successor, after main and in place of the handler for "init", into what main has put there: so a new field keeps the value
// that main gave it. Increase the version when what older versions saved can no longer be read like this, and let the state
// be a [Converter].
//
//	type state struct {
//		Sum       int `json:"sum"`
//		Additions int `json:"additions"` // new in version 2
//	}
//
//	func (s *state) Convert(version int, saved []byte) error {
//		if version != 1 {
//			return glomers.ErrUnknownVersion
//		}
//		return json.Unmarshal(saved, &s.Sum)
//	}
//
//	n.Migrate(2, &s.state)
//
// A swap is refused, with the field's path, if JSON would drop or alter a part of the state: an unexported field, an atomic
// type or a sync.Map, two fields with one JSON name, invalid UTF-8, or an interface that holds a type which decoding does not
// produce, such as an int. To reset a field in a swap, tag it `json:"-"`. Locks, loggers, a [Node] and a [KV] need no tag.
//
// A node is swapped when it is at rest: no handler is under way, no goroutine that one has started, and no function waits that
// was given to [Node.RPC] or [Node.AfterFunc]. Until then requests are held back, for up to 4 s. What never ends has to be
// started by [Node.Background]. Requests that wait for an answer stay open: a [Message] in the state can be answered by the
// successor.
//
// No other goroutine runs while the state is saved, so it needs no lock.
func (n *Node) Migrate(version int, state any) {
	if version != int(uint32(version)) {
		panic(fmt.Sprintf("glomers: invalid state version %d: it must be from 0 to %d", version, uint32(math.MaxUint32)))
	}
	n.version, n.state = version, state
}

// Converter is a state that can be made from other forms than its own: from what an older version has saved, or another
// plugin. An error leaves the predecessor running; for a version that it does not know it is [ErrUnknownVersion].
type Converter interface {
	Convert(version int, saved []byte) error
}

// ErrUnknownVersion is what a [Converter] returns for a form that it does not know.
var ErrUnknownVersion = errors.New("unknown version")

// Background runs a function in a goroutine for what the node does by itself, such as gossip, however long that takes. If the
// node has not started yet, the function waits until it has: until its handler for "init" has returned, or until it has the
// state of its predecessor.
//
// When the plugin is swapped, the goroutine ends where it waits. The successor's main starts its own, and what those have to
// know belongs in the state.
func (n *Node) Background(fn func()) {
	if !n.hasStarted {
		n.background = append(n.background, fn)
		return
	}
	residents.Add(1)
	go func() {
		defer residents.Add(-1)
		fn()
	}()
}

// startBackground begins what was asked for before the node knew who it is.
func (n *Node) startBackground() {
	n.hasStarted = true
	for _, fn := range n.background {
		n.Background(fn)
	}
	n.background = nil
}

var (
	// residents counts the goroutines that may be ended where they wait.
	residents atomic.Int64
	// promised counts the functions that will be called when an event comes. A successor could not call them.
	promised atomic.Int64
)
