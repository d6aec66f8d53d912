package glomers

import (
	"encoding/json"
	"math/rand/v2"
	"runtime/debug"
	"unsafe"
)

// unnoticed encodes something in such a way that the program goes on as if nobody had looked. No other goroutine runs
// meanwhile: the garbage collector would let them, and one whose time.Sleep is over could change what is being read. And the
// random numbers stay the same: a walk through a map draws some.
func unnoticed(encode func() ([]byte, error)) ([]byte, error) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	if chance != nil {
		defer func(before source) { *chance = before }(*chance)
	}
	return encode()
}

// quietly is unnoticed for a function without a result.
func quietly(fn func()) {
	_, _ = unnoticed(func() ([]byte, error) {
		fn()
		return nil, nil
	})
}

// source is where random numbers come from, those of math/rand/v2 as well as the runtime's own: chacha8rand.State.
type source struct {
	buffer              [32]uint64
	seed                [4]uint64
	next, filled, count uint32
}

// chance is the source of this program. The runtime keeps it for each thread, of which there is one, and gives it to nobody, so
// it is found by what it has just said. It is nil if a new version of Go has it elsewhere.
var chance = findSource()

func findSource() *source {
	const threadOfG, sizeOfThread = 48, 2048 // what of a thread's structure is searched
	// What encoding/json draws once, when it is first used, must not be drawn while somebody looks, and be taken back.
	_, _ = json.Marshal(map[string]struct{ Any any }{"": {}})
	said := rand.Uint64()
	thread := *(*unsafe.Pointer)(unsafe.Add(currentG(), threadOfG))
	for offset := 0; offset < sizeOfThread; offset += 8 {
		found := (*source)(unsafe.Add(thread, offset))
		if last := found.next - 1; last < 32 && found.buffer[last] == said {
			return found
		}
	}
	return nil
}

// currentG returns the runtime's structure for the goroutine that runs. It is in main_wasip1.s.
func currentG() unsafe.Pointer
