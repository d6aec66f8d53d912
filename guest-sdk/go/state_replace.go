package glomers

// This file makes a saved state replace the one that a successor's init has built.
//
// json.Unmarshal merges: it would keep the map entries that the predecessor has deleted, and the values that omitempty has
// left out. It also builds each map element from zero, which would lose the element's new fields and unsaved fields.

import (
	"bytes"
	"encoding"
	"encoding/json"
	"reflect"
	"strconv"
	"unsafe"
)

// replaceState calls load, which decodes saved into the state or converts it.
func replaceState(state any, initial defaults, saved []byte, isConversion bool, load func() error) error {
	r := replacement{isConversion: isConversion, shared: map[reference][]byte{}, layouts: layouts{}}
	return r.replace(reflect.ValueOf(state), r.layouts.of(reflect.TypeOf(state)), bytes.TrimSpace(saved), initial.text, load)
}

// replacement is one walk through a state. Its methods take a value, its layout, its saved JSON, and its JSON as main left it.
// Either text is nil if it lacks the value.
type replacement struct {
	isConversion bool
	// The saved JSON of each pointer and map so far.
	shared    map[reference][]byte
	layouts   layouts
	afterLoad []func() error
}

type reference struct {
	reflect.Type
	address unsafe.Pointer
}

func (r replacement) replace(v reflect.Value, l *layout, saved, initial []byte, load func() error) error {
	r.afterLoad = nil
	r.prune(v, l, saved, initial)
	err := load()
	for i := 0; err == nil && i < len(r.afterLoad); i++ {
		err = r.afterLoad[i]()
	}
	return err
}

// prune removes what decoding would wrongly keep.
func (r *replacement) prune(v reflect.Value, l *layout, saved, initial []byte) {
	if (saved == nil && !r.isConversion) || l.unmarshalsItself || isBlank(v, l) || r.isRepeated(v, saved) {
		return
	}
	switch kind := v.Kind(); {
	case kind == reflect.Pointer:
		r.prune(v.Elem(), l.element, saved, initial)
	case kind == reflect.Interface && v.Elem().Kind() == reflect.Pointer:
		r.prune(v.Elem(), r.layouts.of(v.Elem().Type()), saved, initial)
	case kind == reflect.Struct:
		const usualFields = 8
		r.pruneFields(v, l, appendMembers(make([]member, 0, usualFields), saved), appendMembers(nil, initial))
	case r.isConversion && (kind == reflect.Map || kind == reflect.Slice):
		r.setAside(v, saved, initial)
	case kind == reflect.Map:
		r.pruneEntries(v, l, saved, initial)
	case kind == reflect.Slice, kind == reflect.Array:
		r.pruneElements(v, l, saved, initial)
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

func (r *replacement) pruneFields(v reflect.Value, l *layout, saved, initial []member) {
	for i := range l.fields {
		field := &l.fields[i]
		// Decoding overwrites such a field, or leaves it alone if it is new.
		if field.isScalar && !field.canBeOmitted {
			continue
		}
		value := v.Field(field.index)
		if field.isInlined {
			if value.Kind() != reflect.Pointer {
				r.pruneFields(value, field.layout, saved, initial)
			} else if !value.IsNil() {
				r.pruneFields(value.Elem(), field.element, saved, initial)
			}
			continue
		}
		member, ofMain := memberNamed(saved, field.name, true), memberNamed(initial, field.name, false)
		// If main gives an absent field a value, the field is new: marshalState refuses to omit such a field.
		if member == nil && field.canBeOmitted && isEmptyJSON(ofMain) {
			makeEmpty(value)
		} else {
			r.prune(value, field.layout, member, ofMain)
		}
	}
}

// pruneEntries keeps the map itself, because variables outside the state may refer to it.
func (r *replacement) pruneEntries(v reflect.Value, l *layout, saved, ofMain []byte) {
	if v.Len() == 0 {
		return
	}
	if isEmptyJSON(ofMain) && l.replacesElements(saved) {
		v.Clear()
		return
	}
	var members map[string][]byte
	if l.element.isComposite {
		members = membersOf(saved)
	}
	initial := membersOf(ofMain)
	for _, key := range v.MapKeys() {
		name := nameOfKey(key)
		if member := members[name]; member != nil {
			element := reflect.New(v.Type().Elem())
			element.Elem().Set(v.MapIndex(key))
			r.afterLoad = append(r.afterLoad, func() error {
				load := func() error { return unmarshal(member, element.Interface()) }
				err := r.replace(element.Elem(), l.element, member, initial[name], load)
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
func (r *replacement) pruneElements(v reflect.Value, l *layout, saved, initial []byte) {
	isKept := l.element.isComposite && v.Len() > 0
	if v.Kind() == reflect.Slice && v.CanSet() {
		isKept = isKept && !(isEmptyJSON(initial) && l.replacesElements(saved))
		// Decoding overwrites the elements, which may belong to another slice too, such as Node.NodeIDs.
		own := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		if isKept {
			reflect.Copy(own, v)
		}
		v.Set(own)
	}
	savedElements, initialElements := cursor{text: saved}, cursor{text: initial}
	for i := 0; isKept && i < v.Len(); i++ {
		r.prune(v.Index(i), l.element, savedElements.element(), initialElements.element())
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
func isBlank(v reflect.Value, l *layout) bool {
	if v.Kind() != reflect.Struct || l.unmarshalsItself {
		return v.IsZero()
	}
	for i := range l.fields {
		if value := v.Field(l.fields[i].index); !isBlank(value, l.fields[i].layout) && (value.Kind() != reflect.Map || value.Len() > 0) {
			return false
		}
	}
	return true
}

func isSaved(field reflect.StructField) bool {
	return (field.IsExported() || isEmbeddedStruct(field)) && !isSkipped(field)
}

func unmarshalsItself(t reflect.Type) bool {
	t = reflect.PointerTo(pointee(t))
	return t.Implements(reflect.TypeFor[json.Unmarshaler]()) || t.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

func isEmptyJSON(text []byte) bool {
	return len(text) == 0 || string(text) == "null" || string(text) == "{}" || string(text) == "[]"
}

// nameOfKey returns the member name that json.Marshal gives to a map key.
func nameOfKey(key reflect.Value) string {
	if key.Kind() == reflect.String {
		return key.String()
	}
	marshaler, isMarshaler := key.Interface().(encoding.TextMarshaler)
	switch {
	case isMarshaler:
		text, _ := marshaler.MarshalText() // Such a key was not saved.
		return string(text)
	case key.CanInt():
		return strconv.FormatInt(key.Int(), 10)
	case key.CanUint():
		return strconv.FormatUint(key.Uint(), 10)
	}
	return key.String()
}
