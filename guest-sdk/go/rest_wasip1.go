package glomers

// This file decides whether `migrate.save` must decline.

import (
	"runtime"
	"slices"
)

// otherGoroutines counts all but the one that handles events, main, standIn, idle workers and the residents.
func otherGoroutines() int {
	return runtime.NumGoroutine() - 2 - coroutine.standIns - idleWorkers() - residents.running
}

// isAtRest reports whether nothing is in progress that a swap must wait for.
func isAtRest() bool {
	if waitingCallbacks() > 0 {
		return false
	}
	isAtRest := otherGoroutines() == 0
	if !isAtRest && len(residents.hooks) > 0 {
		_, _ = unnoticed(func() ([]byte, error) {
			isAwaited := func(parent string) bool { return !slices.Contains(residents.hooks, parent) }
			isAtRest = len(slices.DeleteFunc(pluginParents(), isAwaited)) == otherGoroutines()
			return nil, nil
		})
	}
	return isAtRest
}
