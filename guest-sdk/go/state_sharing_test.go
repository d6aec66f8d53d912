package glomers

import (
	"math"
	"strings"
	"sync"
	"testing"
	"time"
)

type segment struct{ Entries []int }

type segmentTree struct{ Children []segmentTree }

type segmentLog struct {
	Open         *segment
	Segments     []*segment
	Inline       []segment
	ByName       map[string]*segment
	Counts, Sums map[string]int
	Values       []any
	Cached       *segment `json:"-"`
	Marks        []*struct{}
	Times        []time.Time
	Deadlines    []*time.Time
	Locks        []*sync.Mutex
	Tree         segmentTree
	Mean         float64
}

func TestASharedValueIsNamedWithBothPaths(t *testing.T) {
	one, counts, object, inline := &segment{}, map[string]int{}, map[string]any{}, make([]segment, 2)
	for want, state := range map[string]*segmentLog{
		"state.Open and state.Segments[*] ":            {Open: one, Segments: []*segment{{}, one, one}},
		"state.Inline[*] and state.Open ":              {Open: &inline[1], Inline: inline},
		"state.ByName[*] and another state.ByName[*] ": {ByName: map[string]*segment{"a": one, "b": one}},
		"state.Counts and state.Sums ":                 {Counts: counts, Sums: counts},
		"state.Values[*] and state.Values[*][*] ":      {Values: []any{object, []any{object}}},
		"a hot swap would fail: state.Mean ":           {Mean: math.NaN()},
	} {
		if got := (&Node{state: state}).stateWarnings(); len(got) != 1 || !strings.HasPrefix(got[0], want) {
			t.Errorf("want %q, got %q", want, got)
		}
	}
}

func TestHarmlessSharingIsNotNamed(t *testing.T) {
	one, mark, now, lock := &segment{}, &struct{}{}, time.Now(), &sync.Mutex{}
	for _, state := range []any{
		nil,
		&segmentLog{Segments: []*segment{nil, nil, {}, {}}, Counts: map[string]int{}, Sums: map[string]int{}},
		&segmentLog{Open: one, Cached: one, Marks: []*struct{}{mark, mark}, Locks: []*sync.Mutex{lock, lock}},
		&segmentLog{Times: []time.Time{now, now}, Deadlines: []*time.Time{&now, &now}, Values: []any{"a", "a", nil}},
		&struct{ First *struct{ Inner segment } }{&struct{ Inner segment }{}},
	} {
		if got := (&Node{state: state}).stateWarnings(); len(got) > 0 {
			t.Errorf("%+v: %q", state, got)
		}
	}
}

func TestSharingThatInitRepeatsIsNamedOnlyOnceItHasMoved(t *testing.T) {
	one := &segment{}
	state := &segmentLog{Open: one, Segments: []*segment{one, {}}, ByName: map[string]*segment{"a": one}}
	n := &Node{state: state}
	n.recordSharing()
	if got := n.stateWarnings(); len(got) > 0 {
		t.Errorf("at the start: %q", got)
	}
	state.Open = state.Segments[1]
	if got := n.stateWarnings(); len(got) != 1 {
		t.Errorf("after a change: %q", got)
	}
}

func TestTheSearchForSharingEndsInACycle(t *testing.T) {
	values := make([]any, 2)
	values[0], values[1] = values, values
	if got := (&Node{state: &values}).sharingWarnings(); len(got) > 0 {
		t.Error(got)
	}
}
