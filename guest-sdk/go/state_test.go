package glomers

import (
	"encoding/json"
	"math"
	"math/big"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

type hidden struct{ count int }

type Visible struct{ Count int }

type tree struct{ Children []*tree }

type stamped struct {
	time.Time
	Count int
}

// converted overrides the method that it would inherit.
type converted struct {
	time.Time
	count int
}

func (c converted) MarshalJSON() ([]byte, error) { return json.Marshal([]any{c.Time, c.count}) }

type convertedByPointer struct {
	time.Time
	count int
}

func (c *convertedByPointer) MarshalJSON() ([]byte, error) {
	return json.Marshal([]any{c.Time, c.count})
}

func TestAStateThatWouldChangeIsRefusedWithThePath(t *testing.T) {
	type queued struct{ work chan int }
	work := make(chan int, 1)
	work <- 1
	for expected, state := range map[string]any{
		"state.count is unexported":            &hidden{},
		"state.hidden.count is unexported":     &struct{ hidden }{},
		"state.All[*][*].count is unexported":  &struct{ All map[string][]*hidden }{},
		"state.Sum has type atomic.Int64":      &struct{ Sum atomic.Int64 }{},
		"state.Map has type sync.Map":          &struct{ sync.Map }{},
		"state.Count would be lost":            &stamped{},
		"state[*] is not addressable":          &map[string]big.Int{},
		"state[1] is not valid UTF-8":          &[]string{"é", "\xff"},
		"state has a key that is not valid":    &map[string]int{"\xff": 1},
		"state.Best is +Inf":                   &struct{ Best float64 }{math.Inf(1)},
		`state["a"] holds a value of type int`: &map[string]any{"a": 1 << 60},
		"state[0] holds a value of type *":     &[]any{&Visible{}},
		"state.work is a channel":              &queued{work},
		"state.Visible.Count and state.Count h": &struct {
			Visible
			Count int
		}{},
	} {
		if _, err := marshalState(state, defaults{}); err == nil || !strings.Contains(err.Error(), expected) {
			t.Errorf("expected %q, got %v", expected, err)
		}
	}
}

// Some versions of encoding/json accept such keys.
func TestFloatKeysAreSavedOrRefusedWithAdvice(t *testing.T) {
	text, err := marshalState(&map[float64]bool{1: true}, defaults{})
	if err == nil && string(text) != `{"1":true}` || err != nil && !strings.Contains(err.Error(), "use int or string keys") {
		t.Errorf("got %s and %v", text, err)
	}
}

func TestLocksHandlesSkippedFieldsAndConversionsAreSaved(t *testing.T) {
	type server struct {
		*Node
		sync.RWMutex
		Once   sync.Once
		kv     *KV
		wake   chan struct{}
		cache  map[int]int `json:"-"`
		_      int
		When   time.Time
		Big    *big.Int
		Own    []converted
		Other  convertedByPointer
		Owed   []Message
		Tree   tree
		Set    map[int]struct{}
		Values []any
	}
	var first, second int
	for _, state := range []any{
		&server{Node: NewNode(), Values: []any{1.5, "a", nil, map[string]any{"b": true}}, Own: []converted{{}}},
		&[]any{&first, &second},
	} {
		if _, err := marshalState(state, defaultsOf(state)); err != nil {
			t.Error(err)
		}
	}
}

func TestADefaultThatWouldComeBackIsRefused(t *testing.T) {
	type settings struct {
		Free    map[string]int
		Enabled bool `json:",omitempty"`
	}
	for expected, change := range map[string]func(*settings){
		"state.Free.a was deleted":  func(s *settings) { delete(s.Free, "a") },
		"state.Enabled was deleted": func(s *settings) { s.Enabled = false },
		"":                          func(s *settings) { s.Free["a"], s.Free["b"] = 0, 1 },
	} {
		state := &settings{Free: map[string]int{"a": 1}, Enabled: true}
		initial := defaultsOf(state)
		change(state)
		_, err := marshalState(state, initial)
		if (err == nil) != (expected == "") || (err != nil && !strings.Contains(err.Error(), expected)) {
			t.Errorf("expected %q, got %v", expected, err)
		}
	}
}

func TestAllUnsavableFieldsAreNamedOnce(t *testing.T) {
	type score struct{ Mean, Best float64 }
	type server struct {
		sent       map[Visible]bool
		Wake       chan int
		Hits, Miss atomic.Int64
		Retry      *time.Timer
		Scores     []score
		Fine       map[int]string
		Self       *server
	}
	state := &server{Scores: []score{{math.NaN(), 1}, {math.NaN(), math.NaN()}}}
	state.Self = state
	_, err := marshalState(state, defaults{})
	expected := []string{
		"state.sent is unexported", "state.sent is a map[glomers.Visible]bool", "state.Wake has type chan int", "state.Hits has",
		"state.Miss has", "state.Retry has", "state.Scores[0].Mean is NaN", "state.Scores[1].Best is NaN",
	}
	if err == nil || !slices.EqualFunc(strings.Split(err.Error(), "; "), expected, strings.HasPrefix) {
		t.Error(err)
	}
}

func TestAnUnsupportedTypeWithoutAValueIsSaved(t *testing.T) {
	if _, err := marshalState(&struct{ Waiting map[int]chan int }{}, defaults{}); err != nil {
		t.Error(err)
	}
}
