package glomerstest

// This file warns of a state that a swap cannot keep.

import (
	"fmt"
	"math/bits"
	"os"
	"sync"
)

var printedWarnings sync.Map

// step runs a command that can change the state. The intervals between the checks double, so the cost for a growing state is linear.
func (n *Node) step(c command, result any) {
	n.t.Helper()
	n.run(c, result)
	if n.steps++; n.steps < 8 || bits.OnesCount(n.steps) == 1 {
		n.checkState()
	}
}

func (n *Node) checkState() {
	var warnings []string
	_ = n.child.exchange(command{Name: "warnings"}, &warnings) // The test's own commands report a failed process.
	for _, warning := range warnings {
		if _, isPrinted := printedWarnings.LoadOrStore(warning, true); !isPrinted {
			fmt.Fprintln(os.Stderr, "warning:", warning)
		}
	}
}
