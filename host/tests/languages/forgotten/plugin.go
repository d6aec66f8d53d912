package main

import (
	"fmt"
	"io"
	"log"
	"math/rand"
	"sync"
	"sync/atomic"

	"glomers"
)

var lostCount atomic.Int64

var (
	lostSeen, lostLast = map[string]struct{}{}, ""
	lostShared         sync.Map

	memo   = map[string]int{} // glomers:cache
	locks  = map[string]*sync.Mutex{}
	once   sync.Once
	logger = log.New(io.Discard, "", 0)
	random = rand.New(rand.NewSource(1))
	index  = map[string]bool{}
	n      = glomers.NewNode()
	server struct{ state struct{ Values []string } }
)

func main() {
	n.Peers()
	n.Migrate(1, &server.state)
	n.OnStart(func() {
		for _, id := range server.state.Values {
			index[id] = true
		}
	})
	n.Handle("generate", func(msg glomers.Message) error {
		id := fmt.Sprint(n.ID(), "-", len(server.state.Values))
		lostCount.Add(1)
		lostSeen[id], lostLast = struct{}{}, id
		lostShared.Store(id, 1)
		memo[id], locks[id], index[id] = random.Int(), new(sync.Mutex), true
		once.Do(func() { logger.Print(id) })
		server.state.Values = append(server.state.Values, id)
		return n.Reply(msg, map[string]any{"type": "generate_ok", "id": id})
	})
	n.Run()
}
