// A key-value store for the tests of the built-in client. The first member has the data, and the others forward to it.
//
// Usage: store INDEX MEMBER... The variable DESIGN selects a quirk or a bug, and JOIN names a node to join.
package main

import (
	"encoding/json"
	"log"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

var (
	design    = os.Getenv("DESIGN")
	members   = os.Args[2:]
	isPrimary = os.Args[1] == "0" || design == "standalone"
	client    = http.Client{Timeout: 300 * time.Millisecond}

	lock       sync.Mutex
	values     = map[string]string{}
	seen       = map[string]bool{}
	journal    *os.File
	writes     int
	joins      int
	isAdmitted = design != "needs-join-request"
)

type command struct{ Op, ID, Key, From, Value string }

// Status is ok, missing, mismatch, refused or unknown.
type result struct{ Status, Value string }

func apply(c command) result {
	lock.Lock()
	defer lock.Unlock()
	old, exists := values[c.Key]
	switch {
	case c.Op == "join":
		// Every joiner fails once.
		if joins++; joins%2 == 1 {
			return result{Status: "refused"}
		}
		return result{Status: "ok"}
	case c.Op != "set" && !exists:
		return result{Status: "missing"}
	case c.Op == "get" && design == "damages" && len(c.Key) < 5:
		return result{"ok", os.Getenv("DAMAGE")}
	case c.Op == "get":
		return result{"ok", old}
	case c.ID != "" && seen[c.ID]:
		panic("the client repeated a write")
	case c.Op == "cas" && old != c.From:
		return result{"mismatch", old}
	}
	seen[c.ID] = true
	isOfLoad := len(c.Key) < 5
	if writes++; design == "loses-writes" && isOfLoad && writes%4 == 0 {
		return result{"ok", old}
	}
	values[c.Key] = c.Value
	if design == "forgets" && isOfLoad && writes%4 == 0 {
		delete(values, c.Key)
	}
	json.NewEncoder(journal).Encode(c)
	journal.Sync()
	return result{"ok", old}
}

func execute(c command) result {
	if delay, err := time.ParseDuration(os.Getenv("WRITE_TIME")); err == nil && c.Op == "set" {
		time.Sleep(delay)
	}
	if delay, err := time.ParseDuration(os.Getenv(strings.ToUpper(c.Op) + "_TIME")); err == nil && isPrimary {
		time.Sleep(delay)
	}
	switch {
	case isPrimary:
		return apply(c)
	case design == "refuses":
		return result{Status: "refused"}
	case !isAdmitted:
		return result{Status: "missing"}
	}
	return forward(members[0], c)
}

func forward(address string, c command) result {
	text, _ := json.Marshal(c)
	r := result{Status: "unknown"}
	if response, err := client.Post("http://"+address+"/json", "application/json", strings.NewReader(string(text))); err == nil {
		defer response.Body.Close()
		json.NewDecoder(response.Body).Decode(&r)
	}
	return r
}

// restore returns whether the node has run before.
func restore() bool {
	_, err := os.Stat("/journal")
	journal, _ = os.OpenFile("/journal", os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	journal.Sync()
	var c command
	for decoder := json.NewDecoder(journal); decoder.Decode(&c) == nil; {
		values[c.Key] = c.Value
	}
	// A power failure may have cut the last record short.
	if len(values) > 0 {
		snapshot, _ := os.Create("/journal.new")
		for key, value := range values {
			json.NewEncoder(snapshot).Encode(command{Key: key, Value: value})
		}
		snapshot.Sync()
		os.Rename("/journal.new", "/journal")
		root, _ := os.Open("/")
		root.Sync()
		journal = snapshot
	}
	return err == nil
}

func main() {
	if index, err := strconv.Atoi(os.Args[1]); err != nil || index >= len(members) {
		log.Fatalf("the index is not in %q", members)
	}
	hasRun := restore()
	if collector := os.Getenv("COLLECTOR"); collector != "" {
		client.Get("http://" + collector)
	}
	if join, isJoiner := os.LookupEnv("JOIN"); isJoiner {
		if r := forward(join, command{Op: "join"}); r.Status != "ok" {
			log.Fatal("cannot join: ", r.Status)
		}
		if _, err := os.Stat("/joined"); err == nil && design == "cannot-restart" {
			log.Fatal("the data is corrupt")
		}
		joined, _ := os.Create("/joined")
		joined.Sync()
		if design == "gives-up-later" {
			time.AfterFunc(10*time.Second, func() { log.Fatal("lost a peer") })
		}
	} else if design == "slow-founder" && !hasRun {
		// Longer than all restarts of a joiner take.
		time.Sleep(40 * time.Second)
	}
	go serveLines(":6379", answerRESP)
	go serveLines(":7000", answerText)
	log.Fatal(http.ListenAndServe(":8080", routes()))
}
