package glomers

// This file finds the handles in a state: the channels, locks and the like that need no tag, although they are not saved. Decoding
// leaves them nil, unless the successor's main or init has created them.

import (
	"reflect"
	"slices"
	"strings"
	"sync"
)

// maxListedHandles limits the pending work that one field of a large collection adds.
const maxListedHandles = 256

// createLocks gives each nil pointer to a lock a new lock. A saved state has no lock that is held.
func createLocks(state any) {
	walkHandles(state, func(handle reflect.Value, _ string) {
		if handle.IsNil() && isLock(handle.Type()) {
			handle.Set(reflect.New(handle.Type().Elem()))
		}
	})
}

func isLock(t reflect.Type) bool {
	return t == reflect.TypeFor[*sync.Mutex]() || t == reflect.TypeFor[*sync.RWMutex]() || t == reflect.TypeFor[*sync.WaitGroup]()
}

// handlesOf returns the path of each handle that is set, such as "state.Peers[*].wake". It leaves out locks, which always come back.
func handlesOf(state any) (paths []string) {
	counts := map[string]int{}
	walkHandles(state, func(handle reflect.Value, path string) {
		if !handle.IsNil() && !isLock(handle.Type()) && counts[path] < maxListedHandles {
			counts[path]++
			paths = append(paths, path)
		}
	})
	slices.Sort(paths)
	return paths
}

// laterHandles leaves out the handles that main creates, given their paths. A collection may have gained elements since then.
func laterHandles(state any, ofMain []string) []string {
	return slices.DeleteFunc(handlesOf(state), func(path string) bool {
		return !strings.Contains(path, "[*]") && slices.Contains(ofMain, path)
	})
}

// isHandle leaves out timers, contexts and functions. They belong to work that the swap compares, and nil usually means "none".
func isHandle(field reflect.StructField) bool {
	if (field.IsExported() && !field.Anonymous) || field.Name == "_" || field.Tag.Get("json") == "-" {
		return false
	}
	t := field.Type
	if t.Kind() != reflect.Pointer {
		return t.Kind() == reflect.Chan
	}
	isTimer := slices.Contains([]string{"Timer", "Ticker"}, t.Elem().Name())
	return holdsNoData(t) && !isTimer && t.Elem().PkgPath() != "context"
}

// handleWalk is one walk through a state. It skips the values whose types have no handle.
type handleWalk struct {
	visit      func(handle reflect.Value, path string)
	hasHandles map[reflect.Type]bool
	// The pointers and maps that have been entered, so that a cycle ends the walk.
	entered map[reference]bool
	// The number of handles that visit has set.
	created int
}

// walkHandles calls visit with each handle. It may set one that is nil.
func walkHandles(state any, visit func(handle reflect.Value, path string)) {
	if state != nil {
		walk := handleWalk{visit, map[reflect.Type]bool{}, map[reference]bool{}, 0}
		walk.enter(reflect.ValueOf(state), "state")
	}
}

func (w *handleWalk) enter(v reflect.Value, path string) {
	found, isKnown := w.hasHandles[v.Type()]
	if !isKnown {
		found = reachesHandle(v.Type(), map[reflect.Type]bool{})
		w.hasHandles[v.Type()] = found
	}
	if !found {
		return
	}
	if v.Kind() == reflect.Pointer || v.Kind() == reflect.Map {
		key := reference{v.Type(), v.UnsafePointer()}
		if v.IsNil() || w.entered[key] {
			return
		}
		w.entered[key] = true
	}
	switch v.Kind() {
	case reflect.Pointer:
		w.enter(v.Elem(), path)
	case reflect.Slice, reflect.Array:
		path += "[*]"
		for i := range v.Len() {
			w.enter(v.Index(i), path)
		}
	case reflect.Map:
		path += "[*]"
		// An element of a map is not addressable, so the walk changes a copy.
		element := reflect.New(v.Type().Elem()).Elem()
		for entry := v.MapRange(); entry.Next(); {
			element.SetIterValue(entry)
			before := w.created
			// Any assignment can reorder a map, which a walk that only reads must not do.
			if w.enter(element, path); w.created > before {
				v.SetMapIndex(entry.Key(), element)
			}
		}
	case reflect.Struct:
		w.enterFields(v, path)
	}
}

func (w *handleWalk) enterFields(v reflect.Value, path string) {
	// A state that is passed by value cannot be loaded either.
	if !v.CanAddr() {
		return
	}
	for field, value := range v.Fields() {
		// Reflection cannot otherwise set an unexported field.
		settable := reflect.NewAt(field.Type, value.Addr().UnsafePointer()).Elem()
		if isHandle(field) {
			wasNil := settable.IsNil()
			if w.visit(settable, path+"."+field.Name); wasNil && !settable.IsNil() {
				w.created++
			}
		} else if isSaved(field) {
			w.enter(settable, path+"."+field.Name)
		}
	}
}

// reachesHandle stops at a type that decodes itself, because that can create its own handles.
func reachesHandle(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] || unmarshalsItself(t) {
		return false
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return reachesHandle(t.Elem(), seen)
	case reflect.Struct:
		for field := range t.Fields() {
			if isHandle(field) || (isSaved(field) && reachesHandle(field.Type, seen)) {
				return true
			}
		}
	}
	return false
}
