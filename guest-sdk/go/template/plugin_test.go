// `go test` runs this file. `go doc -all glomers/glomerstest` documents the harness.
package main

import (
	"testing"

	"glomers/glomerstest"
)

func TestEchoReturnsTheValueAndRefusesARequestWithoutOne(t *testing.T) {
	node := glomerstest.Start(t, glomerstest.Options{})
	if reply := node.Request(`{"type": "echo", "echo": "hello"}`); reply["echo"] != "hello" {
		t.Errorf("the reply is %v", reply)
	}
	if reply := node.Request(`{"type": "echo"}`); reply["type"] != "error" {
		t.Errorf("the reply to a request without a value is %v", reply)
	}
}
