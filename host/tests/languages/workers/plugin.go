// Each request queues one job, and the settings choose how background workers do the jobs. See design.rs.
// The goroutines of a plugin switch only when they block, so there is no lock.
package main

import (
	"context"
	"fmt"
	"log"
	"strconv"
	"strings"
	"sync"
	"time"

	"glomers"
)

type job struct{ ID, Done int }

var (
	version = "workers-version=A"
	state   struct {
		Accepted int
		Queues   [3][]*job
	}
	arrivals = [3]chan struct{}{make(chan struct{}, 1), make(chan struct{}, 1), make(chan struct{}, 1)}
	passes   int // glomers:cache
	n        = glomers.NewNode()
	kv       = glomers.NewLinKV(n)
)

func setting(name string) string {
	value, _ := n.Setting(name)
	return value
}

func number(name string) int {
	value, _ := strconv.Atoi(setting(name))
	return value
}

func sleep(ms int) { time.Sleep(time.Duration(ms) * time.Millisecond) }

func note(key string, value any) {
	_ = n.Send(n.Peers()[0], map[string]any{"type": "note", key: value})
}

func written() (labels []string) {
	_, _ = n.Disk().Read("labels", &labels)
	return labels
}

func mayCrash(place string) {
	if strings.HasSuffix(version, "B") && setting("crash") == place {
		if passes++; passes == number("pass") {
			panic("planted crash")
		}
	}
}

func succeeds(step, label string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(number("timeout"))*time.Millisecond)
	defer cancel()
	var err error
	switch step {
	case "ping":
		_, err = n.SyncRPC(ctx, n.Peers()[0], map[string]any{"type": "ping"})
	case "call":
		_, err = n.SyncRPC(ctx, n.Peers()[0], map[string]any{"type": "apply", "label": label})
	case "cas":
		err = kv.CompareAndSwap(ctx, label, 0, 0, true)
	case "parallel":
		var group sync.WaitGroup
		group.Go(func() { succeeds("call", label) })
		group.Go(func() { succeeds("cas", label) })
		group.Wait()
	case "send":
		note("label", label)
	case "read":
		_, err = kv.Read(ctx, "limit")
	case "write":
		err = n.Disk().Write("labels", append(written(), label))
		n.Disk().Sync()
	case "sleep":
		sleep(60)
	}
	return err == nil || glomers.ErrorCode(err) == glomers.KeyDoesNotExist
}

func protectIf(isProtected bool, work func()) {
	if isProtected {
		n.Uninterrupted(work)
	} else {
		work()
	}
}

func doJob(queue *[]*job) { protectIf(setting("protection") != "nothing", func() { takeSteps(queue) }) }

func takeSteps(queue *[]*job) {
	first, id := (*queue)[0], 0
	steps, progress := strings.Split(setting("steps"), "-"), setting("progress")
	if setting("body") == "unique" {
		id = first.ID
	}
	if progress == "removed" {
		*queue = (*queue)[1:]
	}
	for index := first.Done; index < len(steps); index++ {
		if progress == "before" {
			first.Done = index + 1
		}
		label := fmt.Sprintf("%d:%d", id, index)
		var isDone bool
		protectIf(setting("protection") == "nested", func() { isDone = succeeds(steps[index], label) })
		if !isDone && setting("failure") == "retry" {
			note("retried", label)
			if progress == "removed" {
				*queue = append([]*job{first}, *queue...)
			}
			first.Done = index
			sleep(100)
			return
		}
		mayCrash("step")
		if progress == "after" {
			first.Done = index + 1
		}
	}
	if progress != "removed" {
		*queue = (*queue)[1:]
	}
}

func work(worker int) {
	driver, ticks := setting("driver"), time.Tick(300*time.Millisecond)
	for {
		switch driver {
		case "interval":
			<-ticks
		case "loop":
			sleep(40)
		case "poll":
			succeeds("ping", "")
		case "probe":
			if sleep(300); !succeeds("read", "") {
				continue
			}
		}
		for len(state.Queues[worker]) > 0 {
			if doJob(&state.Queues[worker]); driver == "loop" || driver == "eager" {
				break
			}
		}
		switch driver {
		case "eager":
			sleep(40)
		case "woken":
			<-arrivals[worker]
		}
	}
}

func start() {
	if strings.HasSuffix(version, "B") && setting("replay") == "fails" {
		go n.Sleep(time.Millisecond)
	}
	if setting("traffic") == "heartbeat" {
		go func() {
			for range time.Tick(50 * time.Millisecond) {
				go succeeds("ping", "")
			}
		}()
	}
	for worker := range number("workers") {
		go work(worker)
	}
}

func accept() {
	mayCrash("request")
	state.Accepted++
	worker := state.Accepted % number("workers")
	state.Queues[worker] = append(state.Queues[worker], &job{ID: state.Accepted})
	select {
	case arrivals[worker] <- struct{}{}:
	default:
	}
}

func main() {
	n.Migrate(1, &state)
	n.OnStart(start)
	n.Handle("echo", func(msg glomers.Message) error {
		var body struct{ Echo string }
		if err := msg.Decode(&body); err != nil {
			return err
		}
		if body.Echo == "report" {
			note("written", written())
		} else {
			accept()
		}
		return n.Reply(msg, map[string]any{"type": "echo_ok", "echo": body.Echo})
	})
	n.Handle("apply", func(msg glomers.Message) error {
		sleep(number("delay"))
		return n.Reply(msg, map[string]any{"type": "apply_ok"})
	})
	n.Handle("ping", func(msg glomers.Message) error { return n.Reply(msg, map[string]any{"type": "ping_ok"}) })
	n.Handle("note", func(glomers.Message) error { return nil })
	if err := n.Run(); err != nil {
		log.Fatal(err)
	}
}
