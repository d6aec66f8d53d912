package main

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"glomers/glomerstest"
)

func assertEqual(t *testing.T, got, want any) {
	if t.Helper(); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func TestTheTranscript(t *testing.T) {
	node := glomerstest.Start(t, glomerstest.Options{Nodes: []string{"n1", "n2"}, ManualServices: true})
	text, _ := os.ReadFile("conversation.txt")
	var expected []glomerstest.Sent
	for _, line := range strings.Split(strings.ReplaceAll(string(text), "+ 0s\n", ""), "\n")[3:] {
		var message struct {
			Src string
			glomerstest.Sent
		}
		sign, rest, _ := strings.Cut(line, " ")
		if json.Unmarshal([]byte(rest), &message); sign == "<" {
			expected = append(expected, message.Sent)
			continue
		}
		assertEqual(t, node.Sent(), expected)
		expected = nil
		if duration, _ := time.ParseDuration(rest); sign == "+" {
			node.Advance(duration)
		} else if sign == ">" {
			node.Deliver(message.Src, message.Body)
		}
	}
}

func TestEachNodeHasItsOwnServicesAndState(t *testing.T) {
	var exchanges [][2]glomerstest.Body
	text, _ := os.ReadFile("services.json")
	assertEqual(t, json.Unmarshal(text, &exchanges), nil)
	for range 2 {
		node := glomerstest.Start(t, glomerstest.Options{})
		for _, exchange := range exchanges {
			assertEqual(t, node.Service("lin-kv", exchange[0]), exchange[1])
		}
		assertEqual(t, node.Request(object{"type": "add"}), `{"type":"add_ok"}`)
		node.State(&state)
		assertEqual(t, state.Added, 1)
		node.Deliver("c1", `{"type": "relay", "msg_id": 1}`)
		node.Answer(node.Sent()[0], `{"type": "ask_ok"}`)
		assertEqual(t, node.Sent()[0].Body["code"], -1)
	}
}
