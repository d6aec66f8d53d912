package glomers

// This file reads the runtime's stack traces, which are the only source of a goroutine's origin.

import (
	"path"
	"reflect"
	"runtime"
	"strings"
)

// goroutine describes the go statement that started a goroutine.
type goroutine struct {
	parent string // the ID of the goroutine that ran it
	place  string // its file and line
}

// goroutineID returns the ID of the goroutine that calls it.
func goroutineID() string {
	trace := make([]byte, len("goroutine 18446744073709551615 "))
	return strings.Fields(string(trace[:runtime.Stack(trace, false)]))[1]
}

// pluginGoroutines lists the goroutines that code outside this package has started.
func pluginGoroutines() []goroutine {
	for size := 1 << 16; ; size *= 4 {
		traces := make([]byte, size)
		if length := runtime.Stack(traces, true); length < size {
			sdk := strings.TrimSuffix(runtime.FuncForPC(reflect.ValueOf(NewNode).Pointer()).Name(), "NewNode")
			return parseGoroutines(string(traces[:length]), sdk)
		}
	}
}

// parseGoroutines leaves out the goroutines that a function with the prefix sdk has started.
func parseGoroutines(traces, sdk string) (found []goroutine) {
	for _, origin := range strings.Split(traces, "\ncreated by ")[1:] {
		creator, rest, _ := strings.Cut(origin, "\n\t")
		function, parent, _ := strings.Cut(creator, " in goroutine ")
		place, _, _ := strings.Cut(rest, "\n")
		place, _, _ = strings.Cut(place, " +0x")
		if !strings.HasPrefix(function, sdk) {
			found = append(found, goroutine{parent, path.Base(place)})
		}
	}
	return found
}
