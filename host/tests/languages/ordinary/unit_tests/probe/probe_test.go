// Tests the harness. If REQUESTS is set, this file only sends those, and the caller checks the outcome.
package main

import (
	"encoding/json"
	"fmt"
	"os"
	"testing"
	"time"

	"glomers/glomerstest"
)

func start(t *testing.T, options glomerstest.Options) *glomerstest.Node {
	if os.Getenv("REQUESTS") != "" {
		t.SkipNow()
	}
	return glomerstest.Start(t, options)
}

func assertEqual(t *testing.T, got, want any) {
	if t.Helper(); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func TestRequests(t *testing.T) {
	t.Chdir(t.TempDir())
	var requests []glomerstest.Body
	json.Unmarshal([]byte(os.Getenv("REQUESTS")), &requests)
	node := glomerstest.Start(t, glomerstest.Options{})
	for _, request := range requests {
		node.Request(request)
	}
	node.Advance(2 * time.Second)
}

func TestTheServicesFollowTheVectors(t *testing.T) {
	var vectors [][3]any
	text, _ := os.ReadFile("vectors.json")
	assertEqual(t, json.Unmarshal(text, &vectors), nil)
	for _, latency := range []time.Duration{0, 5 * time.Millisecond} {
		node := start(t, glomerstest.Options{ServiceLatency: latency})
		for _, vector := range vectors {
			reply := node.Request(glomerstest.Body{"type": "forward", "dest": vector[0], "text": vector[1]})
			if reply["code"] == 0.0 {
				reply = nil
			}
			expected, _ := vector[2].(map[string]any)
			assertEqual(t, []any{vector[1], reply}, []any{vector[1], glomerstest.Body(expected)})
		}
	}
}

func TestALatencyExposesALostUpdate(t *testing.T) {
	for latency, sum := range map[time.Duration]int{0: 2, 5 * time.Millisecond: 1} {
		node := start(t, glomerstest.Options{ServiceLatency: latency})
		for _, client := range []string{"c1", "c2"} {
			node.Deliver(client, `{"type": "increment", "msg_id": 1}`)
		}
		node.Advance(20 * time.Millisecond)
		assertEqual(t, len(node.Sent()), 2)
		assertEqual(t, node.Service("lin-kv", `{"type": "read", "key": "sum"}`)["value"], sum)
	}
	slow := start(t, glomerstest.Options{ServiceLatency: 600 * time.Millisecond})
	assertEqual(t, slow.Request(glomerstest.Body{"type": "forward", "dest": "lin-tso", "text": `{"type":"ts"}`})["code"], 0)
}

func TestRandomNumbersDependOnlyOnTheName(t *testing.T) {
	draw := func(id, version string) any {
		return start(t, glomerstest.Options{ID: id}).Request(`{"type": "increment"}`)[version]
	}
	for _, version := range []string{"v1", "v2"} {
		assertEqual(t, draw("n1", version), draw("n1", version))
		assertEqual(t, draw("n1", version) == draw("n2", version), false)
	}
}
