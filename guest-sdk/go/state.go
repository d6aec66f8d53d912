package glomers

// This file saves a state completely, or names the part that a successor would not get.

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"unsafe"
)

// defaults describes the state as main has left it. The successor decodes into such a state.
type defaults struct {
	text     []byte
	prepared map[unsafe.Pointer]bool
	handles  []string
}

// recordDefaults notes what main has put into the state, before the node starts.
func (n *Node) recordDefaults() {
	if n.state != nil {
		quietly(func() { n.defaults = defaultsOf(n.state) })
	}
}

// stateWarnings describes each part of the state that a swap would refuse or split. It relies on recordDefaults.
func (n *Node) stateWarnings() (warnings []string) {
	if n.state == nil {
		return nil
	}
	defer func() {
		if value := recover(); value != nil {
			warnings = []string{fmt.Sprint("a hot swap would fail: saving the state panics: ", value)}
		}
	}()
	if _, err := marshalState(n.state, n.defaults); err != nil {
		return []string{"a hot swap would fail: " + err.Error()}
	}
	return n.sharingWarnings()
}

// defaultsOf records a state before the node starts. If it cannot be marshaled yet, there is nothing to record.
func defaultsOf(state any) (initial defaults) {
	// A MarshalJSON method may rely on what the handler of "init" creates.
	defer func() { _ = recover() }()
	initial.handles = handlesOf(state)
	text, err := marshal(state)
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
	written := writeJSON(state)
	text := written.text
	if written.err != nil || typeProblems(reflect.TypeOf(state), "state", false) != nil ||
		(written.hasDoubt && newValueCheck(initial.prepared).checkValue(reflect.ValueOf(state), false) != nil) {
		return nil, refusalOf(state, initial, written.err)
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

// saveState is marshalState, followed by what the JSON of the state's times lacks.
func saveState(state any, initial defaults) ([]byte, error) {
	text, err := marshalState(state, initial)
	if err != nil {
		return nil, err
	}
	return appendTimes(text, savedTimesOf(state)), nil
}

// loadState passes the JSON of a saved state to decode, and then completes the times. It describes a loss that the JSON does not show.
func loadState(state any, saved []byte, decode func(text []byte) error) (loss string, err error) {
	text, times, err := cutTimes(saved)
	if err != nil {
		return "", fmt.Errorf("its state cannot be read: %w", err)
	}
	if err := decode(text); err != nil || len(times) == 0 {
		return "", err
	}
	return restoreTimes(state, times), nil
}

// refusalOf names all fields that cannot be saved. failure is the error of json.Marshal, if it had one.
func refusalOf(state any, initial defaults, failure error) error {
	problems := typeProblems(reflect.TypeOf(state), "state", true)
	walk := newValueCheck(initial.prepared)
	walk.entered = map[reference]bool{}
	for _, problem := range walk.checkValue(reflect.ValueOf(state), false) {
		problems = append(problems, problem.Error())
	}
	if len(problems) == 0 && failure != nil {
		return failure
	}
	if len(problems) > maxProblems {
		problems = append(problems[:maxProblems], "and more")
	}
	return errors.New(strings.Join(problems, "; "))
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
