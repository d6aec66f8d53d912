package glomers

import (
	"runtime"
	"slices"
	"strings"
	"testing"
)

func TestAGoroutineIsNamedByItsParentAndItsGoStatement(t *testing.T) {
	done := make(chan struct{})
	defer close(done)
	go func() { <-done }()
	traces := make([]byte, 1<<20)
	text := string(traces[:runtime.Stack(traces, true)])
	isChild := func(found goroutine) bool {
		return found.parent == goroutineID() && strings.HasPrefix(found.place, "goroutines_test.go:13")
	}
	if !slices.ContainsFunc(parseGoroutines(text, "other."), isChild) {
		t.Errorf("the goroutine is missing from %v", parseGoroutines(text, "other."))
	}
	if slices.ContainsFunc(pluginGoroutines(), isChild) {
		t.Error("a goroutine of this package is listed")
	}
}
