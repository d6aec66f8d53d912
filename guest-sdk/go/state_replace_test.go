package glomers

import (
	"encoding/json"
	"slices"
	"testing"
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
