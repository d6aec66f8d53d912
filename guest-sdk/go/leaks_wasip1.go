package glomers

// This file finds the goroutines that nothing can wake, so that a swap does not wait for them.
//
// The search needs a garbage collection, during which Go's timers may fire. So it cannot run in `pending`, and runs
// after the following events instead. Those include the steps with which the host runs a copy ahead.

import (
	"maps"
	"time"
)

const (
	leakSearchInterval = time.Second
	// The number of searches after `pending`. It covers all steps of a copy.
	leakSearches = 12
	// A goroutine usually leaks when work starts or ends. Without such a change, this many searches in a row are skipped.
	maxSkippedLeakSearches = 3
)

var leaks struct {
	found     map[sample]int
	remaining int
	notBefore time.Time
	// The amount of work at the last search, and the searches skipped since.
	work, skipped int
}

// searchLeaksIfWanted updates leaks.found, unless that is unlikely to find more.
func searchLeaksIfWanted() {
	if leaks.remaining == 0 || isExclusive || time.Now().Before(leaks.notBefore) {
		return
	}
	leaks.remaining, leaks.notBefore = leaks.remaining-1, time.Now().Add(leakSearchInterval)
	work, hasSuspect := 0, false
	quietly(func() {
		for _, item := range pendingWork() {
			if !item.isFromStart {
				work, hasSuspect = work+1, hasSuspect || item.isBlocked
			}
		}
	})
	if !hasSuspect {
		return
	}
	if work == leaks.work && leaks.skipped < maxSkippedLeakSearches {
		leaks.skipped++
		return
	}
	leaks.work, leaks.skipped = work, 0
	collectLeaks()
	quietly(func() {
		leaks.found = map[sample]int{}
		for _, leaked := range sampleGoroutines(profileLeaked) {
			leaks.found[leaked]++
			leaked.hasLeaked = true
		}
	})
	settle()
}

// goroutinesWithLeaks yields each goroutine, and whether it has leaked.
func goroutinesWithLeaks(yield func(found sample, isLeaked bool) bool) {
	unmatched := maps.Clone(leaks.found)
	for _, found := range sampleGoroutines(profileAll) {
		isProven := unmatched[found] > 0
		if isProven {
			unmatched[found]--
		}
		// A mutex is so small that it can share its allocation with live data, which hides some leaks of a kind.
		isLikeProven := found.isLocking && found.hasLeaked && !found.isHandler
		if !yield(found, isProven || isLikeProven) {
			return
		}
	}
}
