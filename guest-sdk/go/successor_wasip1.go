package glomers

// This file starts a successor in the steps of `handover`.

import (
	"errors"
	"fmt"
	"runtime"
)

var successor struct {
	// Whether init has been called, and the state has not been restored yet.
	hasInitialState bool
	failure         error
	// What restore has lost, until `start` reports it.
	loss string
}

// prepareSuccessor runs main, and then the init handler if withInit is set.
func prepareSuccessor(id string, ids, pairs []string, withInit bool) error {
	// The goroutines that exist now must not be ahead of standIn in the scheduler's queue.
	runtime.Gosched()
	withoutMain := runtime.NumGoroutine()
	onRun = func(n *Node) {
		n.configure(id, ids, pairs)
		afterMain := runtime.NumGoroutine()
		// With only this goroutine and standIn, there is nothing to hold back.
		if afterMain == withoutMain+2 && !mayHaveFuncTimers() {
			runtime.Gosched()
		}
		if withInit {
			successor.hasInitialState = true
			successor.failure = n.initialise()
		}
		// The goroutines of init must end, or wait where `pending` can name them.
		if runtime.NumGoroutine() > afterMain {
			runtime.Gosched()
		}
	}
	runExclusively(func() {
		// A coroutine passes its panic to the other side, which may be standIn.
		defer func() {
			if value := recover(); value != nil {
				successor.failure = fmt.Errorf("panic: %v", value)
				if running != nil && running.hasStarted {
					go panic(value)
				}
			}
		}()
		userMain()
	})
	setLabel(nil)
	if running == nil {
		endExclusive()
	}
	settle()
	if running == nil && successor.failure == nil {
		return errors.New("main did not call Node.Run")
	}
	return successor.failure
}

// withInitWork adds what the host must know about a repeated init before it restores the state.
func withInitWork(items []workItem) []workItem {
	if !successor.hasInitialState {
		return items
	}
	// If init has waited for the scheduler, main's goroutines have run too. Their calls may carry the initial state.
	for i := range items {
		items[i].isFromStart = items[i].isFromStart && !items[i].isCalling
	}
	for _, task := range running.background {
		if !task.isFromStart {
			items = append(items, workItem{name: valid("the function " + placeOf(codeOf(task.fn)))})
		}
	}
	if successor.failure != nil {
		items = append(items, workItem{name: valid(fmt.Sprintf("the failed handler of \"init\" (%v)", successor.failure))})
	}
	return items
}

// restore replaces the initial state. No other goroutine runs meanwhile, unless the scheduler has already taken over.
func (n *Node) restore(version int, saved []byte) (err error) {
	if successor.failure != nil {
		return successor.failure
	}
	isInitialized := successor.hasInitialState && n.state != nil
	successor.hasInitialState = false
	successor.loss, err = loadState(n.state, saved, func(text []byte) error {
		load := func() error { return n.load(version, text) }
		if !isInitialized {
			return load()
		}
		return replaceState(n.state, n.defaults, text, version != n.version, load)
	})
	return err
}
