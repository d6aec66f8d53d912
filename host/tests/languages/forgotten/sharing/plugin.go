// An echo server whose state has the flaw that the setting `flaw` names. It has no top-level variables.
package main

import (
	"math"

	"glomers"
)

type segment struct{ Entries int }

type state struct {
	Open     *segment
	Segments []*segment
	Means    map[string]float64
}

func main() {
	n := glomers.NewNode()
	var s state
	n.Migrate(1, &s)
	n.Handle("init", func(glomers.Message) error {
		s.Open = &segment{}
		s.Segments = []*segment{s.Open}
		return nil
	})
	n.Handle("echo", func(msg glomers.Message) error {
		switch flaw, _ := n.Setting("flaw"); flaw {
		case "shared":
			s.Open = &segment{}
			s.Segments = append(s.Segments, s.Open)
		case "nan":
			s.Means = map[string]float64{n.ID(): math.NaN()}
		}
		s.Open.Entries++
		var body struct{ Echo any }
		if err := msg.Decode(&body); err != nil {
			return err
		}
		return n.Reply(msg, map[string]any{"type": "echo_ok", "echo": body.Echo})
	})
	n.Handle("joined", func(msg glomers.Message) error {
		return n.Reply(msg, map[string]any{"type": "joined_ok", "value": s.Open == s.Segments[len(s.Segments)-1]})
	})
	n.Run()
}
