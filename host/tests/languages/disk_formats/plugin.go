// See disk_formats.rs. A version is this file with another generation.
package main

import (
	"fmt"
	"log"
	"math/rand"
	"slices"
	"strings"
	"time"

	"glomers"
)

const GENERATION = 0

type object = map[string]any

type nested struct{ Value *int }

// Format 2 has another prefix, nests the value, or marks a deletion in another way.
type record struct {
	Key   string
	At    int64
	ID    int
	Value *int    `json:",omitempty"`
	Data  *nested `json:",omitempty"`
	Gone  bool    `json:",omitempty"`
}

var (
	state = struct {
		Values map[string]int
		Length int
	}{Values: map[string]int{}}

	n    = glomers.NewNode()
	disk = n.Disk()
)

func is(name, value string) bool {
	setting, _ := n.Setting(name)
	return setting == value
}

func changes(change string) bool { return GENERATION > 0 && is("change", change) }
func edits(edit string) bool     { return GENERATION > 0 && is("edit", edit) }
func readsBoth() bool            { return is("declares", "yes") || GENERATION > 0 && !is("forgets", "yes") }

func prefix() string {
	if changes("prefix") || changes("conversion") {
		return "new/"
	}
	return "old/"
}

func prefixes() []string {
	if readsBoth() {
		return []string{"old/", "new/"}
	}
	return []string{"old/"}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func encode(key string, value *int) record {
	it := record{Key: key, At: time.Now().UnixMilli(), ID: rand.Int(), Value: value}
	if !is("edit", "none") {
		// Go's runtime draws from the same sequence for each new map, so an edit can change the number.
		it.ID = 0
	}
	if value == nil && changes("marker") {
		it.Value, it.Gone = new(int), true
	} else if changes("nesting") {
		it.Value, it.Data = nil, &nested{value}
	}
	return it
}

func decode(it record) *int {
	switch {
	case readsBoth() && it.Gone:
		return nil
	case readsBoth() && it.Data != nil:
		return it.Data.Value
	}
	return it.Value
}

func apply(key string, value *int) {
	if value == nil {
		delete(state.Values, key)
	} else {
		state.Values[key] = *value
	}
}

func load(glomers.Message) error {
	if is("declares", "yes") {
		format := object{"writes": 1, "reads": []int{1, 2}}
		if GENERATION > 0 && !is("change", "none") {
			format["writes"] = 2
		}
		_ = n.Send("operator", object{"type": "declare", "disk": format})
	}
	if edits("early") {
		convert()
	}
	if is("design", "on-demand") || edits("blind") {
		return nil
	}
	var entries []glomers.DiskEntry
	for _, it := range prefixes() {
		entries = append(entries, must(disk.Scan(it))...)
	}
	slices.SortStableFunc(entries, func(a, b glomers.DiskEntry) int { return strings.Compare(a.Key[4:], b.Key[4:]) })
	for _, entry := range entries {
		var it record
		must(0, entry.Decode(&it))
		apply(it.Key, decode(it))
	}
	if is("design", "log") {
		state.Length = len(entries)
	}
	return nil
}

func convert() {
	for _, entry := range must(disk.Scan("old/")) {
		if changes("conversion") {
			if must(disk.ReadBytes("new/"+entry.Key[4:])) == nil {
				must(0, disk.WriteBytes("new/"+entry.Key[4:], entry.Value))
			}
			disk.Remove(entry.Key)
		}
	}
}

func start() {
	convert()
	for edits("timer") {
		time.Sleep(7 * time.Millisecond)
		_ = n.Send("n2", object{"type": "beat"})
	}
}

type request struct {
	Key        string
	Value      *int
	Generation int
}

func write(body request) object {
	if edits("call") {
		_ = n.Send("n2", object{"type": "copy"})
	}
	if edits("read") || edits("cache") {
		must(disk.ReadBytes("settings"))
	}
	if edits("pause") {
		time.Sleep(9 * time.Millisecond)
	} else {
		time.Sleep(3 * time.Millisecond)
	}
	if edits("log") {
		log.Print(time.Now())
	}
	name := body.Key
	if is("design", "log") {
		name = fmt.Sprintf("%06d", state.Length)
		state.Length++
	}
	if edits("batch") {
		apply(body.Key, body.Value)
		time.Sleep(1500 * time.Millisecond)
	} else if edits("slow-batch") {
		apply(body.Key, body.Value)
		time.Sleep(2500 * time.Millisecond)
	}
	if body.Value == nil && is("design", "records") && !changes("marker") {
		for _, it := range append(prefixes(), prefix()) {
			disk.Remove(it + name)
		}
	} else {
		must(0, disk.Write(prefix()+name, encode(body.Key, body.Value)))
		if prefix() == "old/" && readsBoth() && !is("design", "log") {
			disk.Remove("new/" + name)
		}
	}
	if !is("design", "on-demand") {
		apply(body.Key, body.Value)
	}
	if edits("evict") {
		delete(state.Values, body.Key)
	}
	if disk.Sync(); edits("sync") {
		disk.Sync()
	}
	return object{"type": "write_ok", "edited": edits("reply")}
}

func read(body request) object {
	var it record
	if value, ok := state.Values[body.Key]; ok {
		it.Value = &value
	}
	for _, prefix := range prefixes() {
		var found record
		if is("design", "on-demand") && must(disk.Read(prefix+body.Key, &found)) {
			it = found
		}
	}
	return object{"type": "read_ok", "value": decode(it)}
}

func crash(body request) object {
	if body.Generation == GENERATION {
		panic("a bug")
	}
	return object{"type": "crash_ok"}
}

func main() {
	n.Migrate(1, &state)
	n.Handle("init", load)
	n.OnStart(start)
	for name, handler := range map[string]func(request) object{"write": write, "read": read, "crash": crash} {
		n.Handle(name, func(msg glomers.Message) error {
			var body request
			must(0, msg.Decode(&body))
			return n.Reply(msg, handler(body))
		})
	}
	log.Fatal(n.Run())
}
