package glomers

// This file covers the time in which the handler of "init" waits. Maelstrom's library replies to init afterwards, so no client
// is served earlier. The host may reply at once, so the SDK holds the clients' requests itself.

import (
	"encoding/json"
	"strings"
	"time"
)

// initPatience limits the wait, because a plugin's init may wait for a request, or never return.
const initPatience = 2 * time.Second

var initializing struct {
	isActive bool
	clients  []wait[struct{}]
	timer    uint64

	// The host may hold init's first call until the cluster is up. That time does not count against its context's deadline.
	hasCalled bool
	deadline  time.Time
	extension time.Duration
}

// initialise calls the handler for "init", if there is one.
func (n *Node) initialise() error {
	handler, ok := n.handlers["init"]
	if !ok {
		return nil
	}
	body, err := json.Marshal(InitMessageBody{MessageBody{Type: "init"}, n.id, n.nodeIDs})
	if err != nil {
		return err
	}
	initializing.isActive = true
	return runHandler("init", handler, Message{Dest: n.id, Body: body})
}

// awaitInit makes the handler of a client's request wait for the handler of "init".
func awaitInit(msg Message) {
	if !initializing.isActive || !strings.HasPrefix(msg.Src, "c") {
		return
	}
	if initializing.timer == 0 {
		initializing.timer = setTimer(initPatience, func(struct{}) {
			warnOnce(`the handler of "init" has not returned, but requests are now handled; move long work to Node.OnStart`)
			releaseClients()
		})
	}
	released := newWait[struct{}]()
	initializing.clients = append(initializing.clients, released)
	if !initializing.isActive { // An allocation has let init return.
		releaseClients()
	}
	released.begin()
}

func releaseClients() {
	clients := initializing.clients
	initializing.isActive, initializing.clients = false, nil
	if initializing.timer != 0 && timers.take(initializing.timer) != nil {
		contractCancelTimer(initializing.timer)
	}
	for _, client := range clients {
		client.end(struct{}{})
	}
}

// extendedDeadline returns the deadline for a further call with the context of init's first call.
func extendedDeadline(deadline time.Time) time.Time {
	if initializing.isActive && deadline.Equal(initializing.deadline) {
		return deadline.Add(initializing.extension)
	}
	return deadline
}

// recordFirstCall measures the first call of init that has a deadline and gets a reply.
func recordFirstCall(deadline time.Time, timeout time.Duration) {
	if initializing.isActive && !initializing.hasCalled {
		initializing.hasCalled, initializing.deadline = true, deadline
		initializing.extension = timeout - time.Until(deadline)
	}
}
