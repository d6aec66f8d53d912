package glomers

// This file reads the runtime's stack traces, which are the only source of a goroutine's origin.

import (
	"reflect"
	"runtime"
	"strings"
)

// goroutineID returns the ID of the goroutine that calls it.
func goroutineID() string {
	trace := make([]byte, len("goroutine 18446744073709551615 "))
	return strings.Fields(string(trace[:runtime.Stack(trace, false)]))[1]
}

// pluginParents lists the ID of the parent of each goroutine that code outside this package has started.
func pluginParents() []string {
	for size := 1 << 16; ; size *= 4 {
		traces := make([]byte, size)
		if length := runtime.Stack(traces, true); length < size {
			sdk := strings.TrimSuffix(runtime.FuncForPC(reflect.ValueOf(NewNode).Pointer()).Name(), "NewNode")
			return parseParents(string(traces[:length]), sdk)
		}
	}
}

// parseParents leaves out the goroutines that a function with the prefix sdk has started.
func parseParents(traces, sdk string) (found []string) {
	for _, origin := range strings.Split(traces, "\ncreated by ")[1:] {
		creator, _, _ := strings.Cut(origin, "\n\t")
		function, parent, _ := strings.Cut(creator, " in goroutine ")
		if !strings.HasPrefix(function, sdk) {
			found = append(found, parent)
		}
	}
	return found
}
