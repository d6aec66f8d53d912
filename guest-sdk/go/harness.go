//go:build !wasip1 && glomers_harness

package glomers

// This file runs a plugin as the child process of a unit test, and carries out the commands of package glomerstest.
//
// The process is built with Go's tag faketime. Its clock moves only when every goroutine is blocked, and then jumps to the next
// timer. Waiting for a command is a system call, during which the clock stands still.

import (
	"encoding/json"
	"log"
	"log/slog"
	"maps"
	"os"
	"slices"
	"time"
)

// requestTimeout is the default of --request-timeout.
const requestTimeout = 4900 * time.Millisecond

// testClient is the sender of the command "request".
const testClient = "c0"

type testCommand struct {
	Name, Peer     string
	Body           fieldTexts
	Duration       time.Duration
	Nodes          []string
	Settings       map[string]string
	ManualServices bool
	ServiceLatency time.Duration
}

func init() {
	slog.SetDefault(slog.New(hostLog{}))
	onRun = func(n *Node) { go n.serveTest() }
}

func (n *Node) serveTest() {
	commands, results := json.NewDecoder(os.NewFile(3, "commands")), json.NewEncoder(os.NewFile(4, "results"))
	for {
		var command testCommand
		if commands.Decode(&command) != nil {
			os.Exit(0)
		}
		result := n.carryOut(command)
		awaitIdle()
		if err := results.Encode(result); err != nil {
			log.Fatal(err)
		}
	}
}

// awaitIdle returns when all other goroutines are blocked.
func awaitIdle() { time.Sleep(time.Nanosecond) }

func (n *Node) carryOut(command testCommand) any {
	switch command.Name {
	case "start":
		n.startInTest(command)
	case "deliver":
		deliverInTest(command.Peer, command.Body)
	case "request":
		return requestInTest(command.Body)
	case "advance":
		time.Sleep(command.Duration)
	case "sent":
		defer func() { testHost.sent = nil }()
		return testHost.sent
	case "service":
		return serveInTest(command.Peer, command.Body)
	case "warnings":
		return n.warningsInTest()
	case "state":
		if n.inspect != nil {
			return n.inspect()
		}
		return n.state
	}
	return nil
}

func (n *Node) startInTest(command testCommand) {
	n.id, n.nodeIDs, testHost.manualServices = command.Peer, command.Nodes, command.ManualServices
	testHost.latency = command.ServiceLatency
	for _, key := range slices.Sorted(maps.Keys(command.Settings)) {
		n.settings = append(n.settings, setting{key, command.Settings[key]})
	}
	n.recordDefaults()
	go func() {
		if err := n.initialise(); err != nil {
			log.Fatal(`the handler for "init" failed: `, err)
		}
		n.startBackground()
	}()
}

// warningsInTest returns nothing if a MarshalJSON method needs a lock that a handler holds. Waiting for it would let time pass.
func (n *Node) warningsInTest() []string {
	var found []string
	go func() { found = n.stateWarnings() }()
	awaitIdle()
	return found
}

// requestInTest returns the body of the reply, or nil if there is none in time.
func requestInTest(body fieldTexts) fieldTexts {
	testHost.replies = make(chan fieldTexts, 1)
	defer func() { testHost.replies = nil }()
	deliverInTest(testClient, body.with("msg_id", testHost.lastRequest+1))
	select {
	case reply := <-testHost.replies:
		return reply
	case <-time.After(requestTimeout):
		return nil
	}
}
