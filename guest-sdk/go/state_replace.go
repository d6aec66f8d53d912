package glomers

// This file makes a saved state replace the one that a successor's init has built.
//
// json.Unmarshal merges: it would keep the map entries that the predecessor has deleted, and the values that omitempty has
// left out. It also builds each map element from zero, which would lose the element's new fields and unsaved fields.

import (
	"bytes"
	"encoding"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unsafe"
)

// replaceState calls load, which decodes saved into the state or converts it.
func replaceState(state any, initial defaults, saved []byte, isConversion bool, load func() error) error {
	r := replacement{isConversion: isConversion, shared: map[reference][]byte{}}
	return r.replace(reflect.ValueOf(state), bytes.TrimSpace(saved), initial.text, load)
}

// replacement is one walk through a state. Its methods take a value, its saved JSON, and its JSON as main left it. Either
// text is nil if it lacks the value.
type replacement struct {
	isConversion bool
	// The saved JSON of each pointer and map so far.
	shared    map[reference][]byte
	afterLoad []func() error
}

type reference struct {
	reflect.Type
	address unsafe.Pointer
}

func (r replacement) replace(v reflect.Value, saved, initial []byte, load func() error) error {
	r.afterLoad = nil
	r.prune(v, saved, initial)
	err := load()
	for i := 0; err == nil && i < len(r.afterLoad); i++ {
		err = r.afterLoad[i]()
	}
	return err
}

// prune removes what decoding would wrongly keep.
func (r *replacement) prune(v reflect.Value, saved, initial []byte) {
	if (saved == nil && !r.isConversion) || isBlank(v) || unmarshalsItself(v.Type()) || r.isRepeated(v, saved) {
		return
	}
	switch kind := v.Kind(); {
	case kind == reflect.Pointer, kind == reflect.Interface && v.Elem().Kind() == reflect.Pointer:
		r.prune(v.Elem(), saved, initial)
	case kind == reflect.Struct:
		r.pruneFields(v, membersOf(saved), membersOf(initial))
	case r.isConversion && (kind == reflect.Map || kind == reflect.Slice):
		r.setAside(v, saved, initial)
	case kind == reflect.Map:
		r.pruneEntries(v, saved, membersOf(initial))
	case kind == reflect.Slice, kind == reflect.Array:
		r.pruneElements(v, saved, initial)
	}
}

// isRepeated reports whether a pointer or a map has occurred before. If the two places now differ, it separates them.
func (r *replacement) isRepeated(v reflect.Value, saved []byte) bool {
	if v.Kind() != reflect.Pointer && v.Kind() != reflect.Map {
		return false
	}
	key := reference{v.Type(), v.UnsafePointer()}
	first, isRepeated := r.shared[key]
	if !isRepeated {
		r.shared[key] = saved
	} else if !bytes.Equal(first, saved) && saved != nil && v.CanSet() {
		v.SetZero()
	}
	return isRepeated
}

func (r *replacement) pruneFields(v reflect.Value, saved, initial map[string]borrowedJSON) {
	for field, value := range v.Fields() {
		if !isSaved(field) {
			continue
		}
		name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
		if name == "" && isEmbeddedStruct(field) {
			if inner := reflect.Indirect(value); inner.IsValid() {
				r.pruneFields(inner, saved, initial)
			}
			continue
		}
		if name == "" {
			name = field.Name
		}
		member := memberNamed(saved, name)
		canBeOmitted := strings.Contains(options, "omitzero") ||
			(strings.Contains(options, "omitempty") && value.Kind() != reflect.Struct && value.Kind() != reflect.Array)
		// If main gives an absent field a value, the field is new: marshalState refuses to omit such a field.
		if member == nil && canBeOmitted && isEmptyJSON(initial[name]) {
			makeEmpty(value)
		} else {
			r.prune(value, member, initial[name])
		}
	}
}

// pruneEntries keeps the map itself, because variables outside the state may refer to it.
func (r *replacement) pruneEntries(v reflect.Value, saved []byte, initial map[string]borrowedJSON) {
	var members map[string]borrowedJSON
	if v.Len() > 0 && isComposite(v.Type().Elem()) {
		members = membersOf(saved)
	}
	for _, key := range v.MapKeys() {
		name := nameOfKey(key)
		if member := members[name]; member != nil {
			element := reflect.New(v.Type().Elem())
			element.Elem().Set(v.MapIndex(key))
			r.afterLoad = append(r.afterLoad, func() error {
				err := r.replace(element, member, initial[name], func() error { return unmarshal(member, element.Interface()) })
				v.SetMapIndex(key, element.Elem())
				return err
			})
		}
		if initial[name] == nil {
			v.SetMapIndex(key, reflect.Value{})
		}
	}
}

// pruneElements matches elements by their position.
func (r *replacement) pruneElements(v reflect.Value, saved, initial []byte) {
	isKept := isComposite(v.Type().Elem())
	if v.Kind() == reflect.Slice && v.CanSet() {
		// Decoding overwrites the elements, which may belong to another slice too, such as Node.NodeIDs.
		own := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		if isKept {
			reflect.Copy(own, v)
		}
		v.Set(own)
	}
	if !isKept || v.Len() == 0 {
		return
	}
	savedElements, initialElements := elementsOf(saved, v.Len()), elementsOf(initial, v.Len())
	for i := range v.Len() {
		r.prune(v.Index(i), savedElements[i], initialElements[i])
	}
}

// setAside empties a collection that init has filled, because a Converter may add to it. The collection counts as a new
// field, and gets its contents back, if the saved state lacks its name and the Converter leaves it alone.
func (r *replacement) setAside(v reflect.Value, saved, initial []byte) {
	if !isEmptyJSON(initial) || !v.CanSet() || v.Len() == 0 {
		return
	}
	var putBack func()
	if v.Kind() == reflect.Slice {
		contents := v.Slice(0, v.Len())
		v.Set(reflect.MakeSlice(v.Type(), 0, 1))
		putBack = func() { v.Set(contents) }
	} else {
		contents := reflect.MakeMap(v.Type())
		copyEntries(contents, v)
		v.Clear()
		putBack = func() { copyEntries(v, contents) }
	}
	emptied := v.UnsafePointer()
	r.afterLoad = append(r.afterLoad, func() error {
		if saved == nil && v.Len() == 0 && v.UnsafePointer() == emptied {
			putBack()
		}
		return nil
	})
}

func copyEntries(to, from reflect.Value) {
	for entry := from.MapRange(); entry.Next(); {
		to.SetMapIndex(entry.Key(), entry.Value())
	}
}

// makeEmpty sets a value that the predecessor has omitted. A map stays usable.
func makeEmpty(v reflect.Value) {
	switch {
	case v.Kind() == reflect.Map:
		v.Clear()
	case v.Kind() == reflect.Slice && !v.IsNil():
		v.Set(v.Slice3(0, 0, 0))
	case v.CanSet():
		v.SetZero()
	}
}

// isBlank reports whether a value has nothing to prune, so that its JSON need not be parsed.
func isBlank(v reflect.Value) bool {
	if v.Kind() != reflect.Struct || unmarshalsItself(v.Type()) {
		return v.IsZero()
	}
	for field, value := range v.Fields() {
		if isSaved(field) && !isBlank(value) && (value.Kind() != reflect.Map || value.Len() > 0) {
			return false
		}
	}
	return true
}

func isSaved(field reflect.StructField) bool {
	return (field.IsExported() || isEmbeddedStruct(field)) && !isSkipped(field)
}

// isComposite reports whether an element of this type can hold something that its JSON lacks.
func isComposite(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Struct, reflect.Pointer, reflect.Interface, reflect.Map, reflect.Slice, reflect.Array:
		return t.Size() > 0 && !unmarshalsItself(t)
	}
	return false
}

func unmarshalsItself(t reflect.Type) bool {
	t = reflect.PointerTo(pointee(t))
	return t.Implements(reflect.TypeFor[json.Unmarshaler]()) || t.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

func isEmptyJSON(text []byte) bool {
	return slices.Contains([]string{"", "null", "{}", "[]"}, string(text))
}

// memberNamed falls back to another case, as json.Unmarshal does.
func memberNamed(members map[string]borrowedJSON, name string) []byte {
	if member, ok := members[name]; ok {
		return member
	}
	for _, other := range slices.Sorted(maps.Keys(members)) {
		if strings.EqualFold(other, name) {
			return members[other]
		}
	}
	return nil
}

// elementsOf returns at least count elements of a JSON array. The missing ones are nil.
func elementsOf(array []byte, count int) (elements []borrowedJSON) {
	_ = json.Unmarshal(array, &elements) // Loading reports a value of another type.
	return append(elements, make([]borrowedJSON, count)...)
}

// nameOfKey returns the member name that json.Marshal gives to a map key.
func nameOfKey(key reflect.Value) string {
	marshaler, isMarshaler := key.Interface().(encoding.TextMarshaler)
	switch {
	case isMarshaler && key.Kind() != reflect.String:
		text, _ := marshaler.MarshalText() // Such a key was not saved.
		return string(text)
	case key.CanInt():
		return strconv.FormatInt(key.Int(), 10)
	case key.CanUint():
		return strconv.FormatUint(key.Uint(), 10)
	}
	return key.String()
}
