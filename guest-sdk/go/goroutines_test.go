package glomers

import (
	"runtime"
	"slices"
	"testing"
)

func TestAGoroutineIsListedByItsParent(t *testing.T) {
	done := make(chan struct{})
	defer close(done)
	go func() { <-done }()
	traces := make([]byte, 1<<20)
	text := string(traces[:runtime.Stack(traces, true)])
	if !slices.Contains(parseParents(text, "other."), goroutineID()) {
		t.Errorf("the goroutine is missing from %v", parseParents(text, "other."))
	}
	if slices.Contains(pluginParents(), goroutineID()) {
		t.Error("a goroutine of this package is listed")
	}
}
