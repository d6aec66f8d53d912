package glomers

// This file saves a state completely, or names the part that a successor would not get.

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"unsafe"
)

// defaults describes the state as main has left it. The successor decodes into such a state.
type defaults struct {
	text     []byte
	prepared map[unsafe.Pointer]bool
	handles  []string
}

// defaultsOf records a state before the node starts. If it cannot be marshaled yet, there is nothing to record.
func defaultsOf(state any) (initial defaults) {
	// A MarshalJSON method may rely on what the handler of "init" creates.
	defer func() { _ = recover() }()
	initial.handles = handlesOf(state)
	text, err := json.Marshal(state)
	if err != nil {
		return initial
	}
	initial.text, initial.prepared = text, map[unsafe.Pointer]bool{}
	walk := newValueCheck(initial.prepared)
	walk.isPreparing = true
	_ = walk.checkValue(reflect.ValueOf(state), false) // marshalState reports the problems.
	return initial
}

// marshalState is json.Marshal, but fails if a successor would not read back the same state.
func marshalState(state any, initial defaults) ([]byte, error) {
	if err := (typeCheck{}).check(reflect.TypeOf(state), false, "state"); err != nil {
		return nil, err
	}
	text, err := json.Marshal(state)
	if unsupported, ok := errors.AsType[*json.UnsupportedTypeError](err); ok && unsupported.Type.Kind() == reflect.Map {
		return nil, fmt.Errorf("the state has a %s, whose keys encoding/json cannot save: use int or string keys", unsupported.Type)
	}
	if err != nil && !isNonFinite(err) {
		return nil, err
	}
	if problem := newValueCheck(initial.prepared).checkValue(reflect.ValueOf(state), false); problem != nil {
		return nil, problem
	}
	if err != nil {
		return nil, err
	}
	if _, ok := state.(json.Unmarshaler); ok {
		return text, nil
	}
	if path := revivedDefault(initial.text, text); path != "" {
		return nil, fmt.Errorf("state%s was deleted or is omitted, so the successor would keep the value that main gives it: "+
			"remove omitempty, or set the value in the handler of \"init\"", path)
	}
	return text, nil
}

// revivedDefault returns the path of a member that the initial JSON has and the saved JSON lacks, or "".
func revivedDefault(initial, saved []byte) string {
	if !isObject(initial) || len(initial) == len("{}") || !isObject(saved) {
		return ""
	}
	before, after := membersOf(initial), membersOf(saved)
	for _, name := range slices.Sorted(maps.Keys(before)) {
		member, isSaved := after[name]
		// An empty collection with omitempty comes back as it was.
		if isEmpty := string(before[name]) == "{}" || string(before[name]) == "[]"; !isSaved && !isEmpty {
			return "." + name
		}
		if path := revivedDefault(before[name], member); path != "" {
			return "." + name + path
		}
	}
	return ""
}

// isObject reports whether compact JSON is an object.
func isObject(text []byte) bool { return len(text) > 0 && text[0] == '{' }

// borrowedJSON is a json.RawMessage without the copy, because a state can be large.
type borrowedJSON []byte

func (b *borrowedJSON) UnmarshalJSON(text []byte) error {
	*b = text
	return nil
}

func membersOf(object []byte) (members map[string]borrowedJSON) {
	_ = json.Unmarshal(object, &members) // json.Marshal has written it.
	return members
}
