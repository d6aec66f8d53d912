package glomers

import (
	"errors"
	"fmt"
	"math"
	"sync"
)

// Migrate lets the plugin be swapped while its node runs, for a new version of itself or for another plugin that understands
// its state. It is for main, before [Node.Run].
//
// The state is a pointer to all that a successor has to know. [json.Marshal] saves it, and [json.Unmarshal] reads it in the
// successor, after main and the handler for "init", whose effects the host discards. Saved values replace those of init. A new
// field keeps its initial value, and so does one that is tagged `json:"-"`, also in the elements of maps and slices, which are
// matched by key and by position. A new field with omitempty looks like an empty one, so set it in main.
//
// Increase the version when what older versions saved can no longer be read like this, and let the state be a [Converter].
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
// A swap is refused, with the path of each such field, if JSON would drop or alter a part of the state: an unexported field, an atomic
// type or a sync.Map, two fields with one JSON name, invalid UTF-8, or an interface that holds a type which decoding does not
// produce, such as an int. To reset a field in a swap, tag it `json:"-"`.
//
// JSON has no references, so a pointer or a map that occurs twice becomes two copies, unless main or the handler of "init" shares
// it in the same way. Such a swap is refused.
//
// A [time.Time] keeps its monotonic reading and its location, so it compares as it would without the swap.
//
// Locks, unexported channels, loggers, a [Node] and a [KV] need no tag. The successor gets new locks. The others must be created
// again by main, the handler of "init" or [Node.OnStart], or the swap is refused. A timer, a context or a function that these do not
// create is nil after a swap.
//
// A swap waits for the handlers that have not replied, and for the goroutines, timers and callbacks whose work the state and
// [Node.OnStart] would not bring back. Requests that wait for an answer stay open: a [Message] in the state can be answered by
// the successor.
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
//
// During Convert, the maps and slices that init has filled are empty. One gets its contents back if Convert leaves it alone
// and the saved state has no field of that name.
//
// A time that Convert decodes gets its monotonic reading back after Convert has returned, wherever it then is in the state. So
// copy times unchanged, and leave comparisons and arithmetic to [Node.OnStart].
type Converter interface {
	Convert(version int, saved []byte) error
}

// ErrUnknownVersion is what a [Converter] returns for a form that it does not know.
var ErrUnknownVersion = errors.New("unknown version")

// OnStart adds a start hook. It runs when the handler for "init" has returned, and again in the new version after each swap,
// so it must not reset the state. It is for main, before [Node.Run].
//
// Start the node's background work here, with go statements or [Node.Background]. A swap ends those goroutines where they
// wait, so keep their data in the state.
//
//	n.OnStart(func() {
//		for _, peer := range n.Peers() {
//			go gossip(n, peer)
//		}
//	})
func (n *Node) OnStart(fn func()) {
	n.start(resident{fn: fn, isFromStart: !n.hasBegun, isHook: true})
}

// Background runs a function in a goroutine. If the node has not started yet, the function waits until it has, as a start
// hook does.
//
// If a handler calls it, then a start hook must start that work again from the state. Otherwise the swap is refused.
func (n *Node) Background(fn func()) {
	n.start(resident{fn: fn, isFromStart: !n.hasBegun})
}

// resident is the function of a goroutine that a swap does not wait for.
type resident struct {
	fn          func()
	isFromStart bool
	isHook      bool // Its goroutines are residents too, once it has returned.
}

func (n *Node) start(task resident) {
	if !n.hasStarted {
		n.background = append(n.background, task)
		return
	}
	residents.mu.Lock()
	residents.running++
	residents.mu.Unlock()
	origin := currentLabel()
	if task.isFromStart {
		origin = fromStart
	}
	goFrom(origin, func() {
		defer func() {
			residents.mu.Lock()
			defer residents.mu.Unlock()
			residents.running--
			if task.isHook && task.isFromStart {
				residents.hooks = append(residents.hooks, goroutineID())
			}
		}()
		task.fn()
	})
}

// startBackground starts the functions that were added before the node started.
func (n *Node) startBackground() {
	n.recordSharing()
	n.hasStarted = true
	for _, task := range n.background {
		n.start(task)
	}
	n.background = nil
	releaseClients()
}

var residents struct {
	mu      sync.Mutex
	running int
	hooks   []string // the goroutines of the start hooks that have returned
}
