// broadcast in Go: a node that hears a value for the first time tells all its neighbours, each of them again and again until
// it acknowledges. So an acknowledged value reaches every node that stays alive, through partitions and loss.
//
// The same algorithm as plugins/broadcast-flood, which says what it costs, and the same form of state: a node that runs can be
// swapped from the one to the other.
package main

import (
	"context"
	"encoding/json"
	"log"
	"slices"
	"sync"
	"time"

	"glomers"
)

var retold = glomers.Sometimes("a neighbour does not acknowledge at once")

type server struct {
	*glomers.Node
	mu    sync.Mutex
	state state
}

type state struct {
	Values     []int    `json:"values"`     // sorted
	Neighbours []string `json:"neighbours"` // all other nodes until the topology comes
	Untold     []news   `json:"untold"`
}

// news is a value that a neighbour has not acknowledged.
type news struct {
	neighbour string
	value     int
}

func main() {
	s := &server{Node: glomers.NewNode(), state: state{Values: []int{}, Untold: []news{}}}
	s.Handle("init", s.start)
	s.Handle("topology", s.topology)
	s.Handle("broadcast", s.broadcast)
	s.Handle("read", s.read)
	s.Migrate(1, &s.state)
	s.OnStart(s.resume)
	if err := s.Run(); err != nil {
		log.Fatal(err)
	}
}

func (s *server) start(glomers.Message) error {
	s.state.Neighbours = s.Peers()
	return nil
}

// resume continues to tell what a predecessor has not got rid of.
func (s *server) resume() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, news := range s.state.Untold {
		s.Background(func() { s.tell(news) })
	}
}

func (s *server) topology(msg glomers.Message) error {
	var body struct{ Topology map[string][]string }
	if err := msg.Decode(&body); err != nil {
		return err
	}
	neighbours := append([]string{}, body.Topology[s.ID()]...) // not nil, which would be saved as null
	glomers.Always(!slices.Contains(neighbours, s.ID()), "a node is not its own neighbour", "neighbours", neighbours)
	s.mu.Lock()
	s.state.Neighbours = neighbours
	s.mu.Unlock()
	return s.Reply(msg, glomers.MessageBody{Type: "topology_ok"})
}

type broadcastBody struct {
	Type    string `json:"type"`
	Message *int   `json:"message"`
}

func (s *server) broadcast(msg glomers.Message) error {
	var body broadcastBody
	if err := msg.Decode(&body); err != nil {
		return err
	}
	if body.Message == nil {
		return glomers.NewRPCError(glomers.MalformedRequest, "missing field `message`")
	}
	for _, news := range s.learn(*body.Message, msg.Src) {
		s.Background(func() { s.tell(news) })
	}
	return s.Reply(msg, glomers.MessageBody{Type: "broadcast_ok"})
}

// learn keeps a value and returns what to tell: nothing, if it was known.
func (s *server) learn(value int, source string) (untold []news) {
	s.mu.Lock()
	defer s.mu.Unlock()
	place, isKnown := slices.BinarySearch(s.state.Values, value)
	if isKnown {
		return nil
	}
	s.state.Values = slices.Insert(s.state.Values, place, value)
	for _, neighbour := range s.state.Neighbours {
		if neighbour != source {
			untold = append(untold, news{neighbour, value})
		}
	}
	s.state.Untold = append(s.state.Untold, untold...)
	return untold
}

// tell sends a value until it is acknowledged: a second is enough for an answer on the way.
func (s *server) tell(told news) {
	for {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		_, err := s.SyncRPC(ctx, told.neighbour, broadcastBody{"broadcast", &told.value})
		cancel()
		retold.Check(err != nil)
		if err == nil {
			break
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state.Untold = slices.DeleteFunc(s.state.Untold, func(other news) bool { return other == told })
}

func (s *server) read(msg glomers.Message) error {
	s.mu.Lock()
	values := slices.Clone(s.state.Values)
	s.mu.Unlock()
	return s.Reply(msg, map[string]any{"type": "read_ok", "messages": values})
}

// MarshalJSON writes news as a list of two.
func (n news) MarshalJSON() ([]byte, error) { return json.Marshal([]any{n.neighbour, n.value}) }

// UnmarshalJSON reads them.
func (n *news) UnmarshalJSON(text []byte) error {
	return json.Unmarshal(text, &[]any{&n.neighbour, &n.value})
}
