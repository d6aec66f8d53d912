package glomers

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"
)

// expectRestored runs a successor's init, restores a saved state, and compares the result.
func expectRestored(t *testing.T, state any, init func(), saved string, convert func() error, expected string) {
	t.Helper()
	initial := defaultsOf(state)
	init()
	load := convert
	if convert == nil {
		load = func() error { return unmarshal([]byte(saved), state) }
	}
	if err := replaceState(state, initial, []byte(saved), convert != nil, load); err != nil {
		t.Fatal(err)
	}
	if text, _ := json.Marshal(state); string(text) != expected {
		t.Errorf("expected %s, got %s", expected, text)
	}
}

func TestDeletedAndOmittedValuesDoNotComeBack(t *testing.T) {
	type inner struct{ Owed map[int]map[int]bool }
	var s struct {
		inner
		Free  map[string]bool
		Left  int             `json:",omitempty"`
		Empty map[string]bool `json:",omitempty"`
		List  []map[string]bool
	}
	const saved = `{"Owed":{"1":{"3":true}},"Free":{"b":true},"List":[{}]}`
	expectRestored(t, &s, func() {
		s.Owed = map[int]map[int]bool{1: {2: true}, 2: {}}
		s.Free, s.Left, s.Empty = map[string]bool{"a": true, "b": false}, 1, map[string]bool{"a": true}
		s.List = []map[string]bool{{"a": true}, {"b": true}}
	}, saved, nil, saved)
	if s.Empty == nil {
		t.Error("a map that init made is nil")
	}
}

func TestNewAndUnsavedFieldsKeepTheirInitialValues(t *testing.T) {
	type peer struct {
		Old, New int
		wake     chan int `json:"-"`
	}
	var s struct {
		Values   map[string]peer
		Pointers map[string]*peer
		List     []peer
		New      []int
		Optional int `json:",omitempty"`
	}
	s.Optional = 4
	made := peer{1, 2, make(chan int)}
	expectRestored(t, &s, func() {
		s.Values, s.Pointers, s.List, s.New = map[string]peer{"a": made}, map[string]*peer{"a": &made}, []peer{made}, []int{3}
	}, `{"values":{"a":{"Old":5}},"Pointers":{"a":{"Old":6}},"List":[{"Old":7}]}`, nil,
		`{"Values":{"a":{"Old":5,"New":2}},"Pointers":{"a":{"Old":6,"New":2}},"List":[{"Old":7,"New":2}],"New":[3],"Optional":4}`)
	if s.Values["a"].wake == nil || s.Pointers["a"] != &made || made.wake == nil || s.List[0].wake == nil {
		t.Errorf("an element was rebuilt: %v", s)
	}
}

func TestWhatInitSharesIsNotOverwritten(t *testing.T) {
	var s struct {
		Neighbours  []string
		First, Last *Visible
	}
	ids := []string{"n1", "n2"}
	const saved = `{"Neighbours":["n2"],"First":{"Count":1},"Last":{"Count":2}}`
	expectRestored(t, &s, func() {
		s.Neighbours, s.First = ids, &Visible{}
		s.Last = s.First
	}, saved, nil, saved)
	if !slices.Equal(ids, []string{"n1", "n2"}) {
		t.Errorf("the node IDs are now %v", ids)
	}
}

func TestAConversionDoesNotAddToWhatInitMade(t *testing.T) {
	var s struct {
		Appended, Assigned, New []int
		Emptied, NewMap         map[int]int
	}
	expectRestored(t, &s, func() {
		s.Appended, s.Assigned, s.New, s.Emptied, s.NewMap = []int{1}, []int{2}, []int{3}, map[int]int{4: 4}, map[int]int{5: 5}
	}, `{"Emptied":[]}`, func() error {
		s.Appended, s.Assigned = append(s.Appended, 1), []int{}
		return nil
	}, `{"Appended":[1],"Assigned":[],"New":[3],"Emptied":{},"NewMap":{"5":5}}`)
}

type diskRecord struct {
	Visible
	Name    string
	Score   float64 `json:"score,omitempty"`
	Tags    []string
	Parts   []struct{ At [2]int }
	Created time.Time
}

func TestRecordsFromInitAddNoAllocations(t *testing.T) {
	const count = 1000
	type state struct {
		List []diskRecord
		ByID map[int]diskRecord
	}
	read := func() *state {
		s := &state{ByID: map[int]diskRecord{}}
		for id := range count {
			record := diskRecord{Name: `a "]}`, Score: float64(id % 2), Tags: []string{"a"}, Parts: make([]struct{ At [2]int }, id%3)}
			s.List, s.ByID[id] = append(s.List, record), record
		}
		return s
	}
	saved, _ := json.Marshal(read())
	initial := defaultsOf(&state{})
	allocations := func(first, second *state) float64 {
		// AllocsPerRun makes one call to warm up.
		return testing.AllocsPerRun(1, func() {
			if err := replaceState(first, initial, saved, false, func() error { return unmarshal(saved, first) }); err != nil {
				t.Fatal(err)
			}
			first = second
		})
	}
	if without, with := allocations(&state{}, &state{}), allocations(read(), read()); with > without+count/10 {
		t.Errorf("a load makes %v allocations, and %v after init has read the records", without, with)
	}
}

func TestElementsArePairedUnlessTheirJSONIsComplete(t *testing.T) {
	type record struct {
		Old, New int
		Left     int `json:",omitempty"`
	}
	for saved, expected := range map[string]string{
		`{"Old":4,"New":5}`:            `{"Old":4,"New":5}`,
		`{"Old":4}`:                    `{"Old":4,"New":2}`,
		`{"Old":4,"New":null}`:         `{"Old":4,"New":2}`,
		`{"Old":4,"Gone":{"New":5}}`:   `{"Old":4,"New":2}`,
		`{ "left" : 6 , "\u004fld":4}`: `{"Old":4,"New":2,"Left":6}`,
	} {
		var s struct {
			List []record
			Map  map[string][]record
		}
		const form = `{"List":[{"Old":7,"New":8},%[1]s],"Map":{"a":[%[1]s]}}`
		expectRestored(t, &s, func() {
			s.List, s.Map = []record{{1, 2, 3}, {1, 2, 3}}, map[string][]record{"a": {{1, 2, 3}}, "b": nil}
		}, fmt.Sprintf(form, saved), nil, fmt.Sprintf(form, expected))
	}
}

func TestCompleteElementsKeepWhatJSONCannotHold(t *testing.T) {
	type cached struct {
		Count int
		Cache int `json:"-"`
	}
	var s struct {
		Cached   []cached
		Pointers []*Visible
		Maps     []map[string]int
	}
	pointer, inner := &Visible{}, map[string]int{"a": 1}
	const saved = `{"Cached":[{"Count":2}],"Pointers":[{"Count":3}],"Maps":[{"b":4}]}`
	expectRestored(t, &s, func() {
		s.Cached, s.Pointers, s.Maps = []cached{{1, 5}}, []*Visible{pointer}, []map[string]int{inner}
	}, saved, nil, saved)
	if s.Cached[0].Cache != 5 || pointer.Count != 3 || inner["b"] != 4 {
		t.Errorf("an element was rebuilt: %v", s)
	}
}
