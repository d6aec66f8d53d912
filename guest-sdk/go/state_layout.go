package glomers

// This file describes the types of a state for loading it. Reflection on types is too slow to repeat for each value.

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"time"
)

type layout struct {
	kind             reflect.Kind
	unmarshalsItself bool
	// Whether this is a boolean, a number, a string or a time, which any JSON but null replaces completely.
	isScalar bool
	// Whether a value can hold something that its JSON lacks.
	isComposite bool
	// Whether a struct has a field that is not in fields, or two with one name.
	hasHiddenFields bool
	// The element of a pointer or a collection.
	element *layout
	// The saved fields of a struct.
	fields []fieldLayout
}

type fieldLayout struct {
	*layout
	index int
	name  string
	// The name as JSON, and a colon.
	label        string
	canBeOmitted bool
	// Whether this is an embedded struct whose fields are members of the outer object.
	isInlined bool
}

// layouts holds the types that one load has met.
type layouts map[reflect.Type]*layout

func (known layouts) of(t reflect.Type) *layout {
	if l := known[t]; l != nil {
		return l
	}
	l := &layout{kind: t.Kind(), unmarshalsItself: unmarshalsItself(t)}
	known[t] = l
	switch l.kind {
	case reflect.Struct, reflect.Pointer, reflect.Interface, reflect.Map, reflect.Slice, reflect.Array:
		l.isComposite, l.isScalar = t.Size() > 0 && !l.unmarshalsItself, t == reflect.TypeFor[time.Time]()
	default:
		l.isScalar = !l.unmarshalsItself && (l.kind <= reflect.Float64 || l.kind == reflect.String)
	}
	switch l.kind {
	case reflect.Pointer, reflect.Map, reflect.Slice, reflect.Array:
		l.element = known.of(t.Elem())
	case reflect.Struct:
		known.addFields(l, t)
	}
	return l
}

func (known layouts) addFields(l *layout, t reflect.Type) {
	for field := range t.Fields() {
		if !isSaved(field) {
			l.hasHiddenFields = true
			continue
		}
		tag, options, _ := strings.Cut(field.Tag.Get("json"), ",")
		name, kind := cmp.Or(tag, field.Name), field.Type.Kind()
		omitsEmpty := strings.Contains(options, "omitempty") && kind != reflect.Struct && kind != reflect.Array
		l.fields = append(l.fields, fieldLayout{
			layout: known.of(field.Type), index: field.Index[0], name: name, label: `"` + name + `":`,
			canBeOmitted: omitsEmpty || strings.Contains(options, "omitzero"), isInlined: tag == "" && isEmbeddedStruct(field),
		})
	}
	names := l.appendNames(nil)
	slices.Sort(names)
	l.hasHiddenFields = l.hasHiddenFields || len(slices.Compact(names)) < len(names)
}

func (l *layout) appendNames(names []string) []string {
	for _, field := range l.fields {
		if field.isInlined {
			names = field.appendNames(names)
		} else {
			names = append(names, field.name)
		}
	}
	return names
}

// replacesElements reports whether the JSON of a collection leaves nothing of the elements that init has made, so that they need
// not be paired with the saved ones. It does not if an element has a new or unsaved field, or a pointer or a map, which must keep
// its identity.
func (l *layout) replacesElements(saved []byte) bool {
	return !l.element.isComposite || l.coversElements(&cursor{text: saved})
}

func (l *layout) coversElements(c *cursor) bool {
	opening, closing := byte('['), byte(']')
	if l.kind == reflect.Map {
		opening, closing = '{', '}'
	}
	if !c.take(opening) {
		return false
	}
	for hasNext := c.peek() != closing; hasNext; hasNext = c.take(',') {
		if l.kind == reflect.Map && (len(c.value()) == 0 || !c.take(':')) {
			return false
		}
		if !l.element.covers(c) {
			return false
		}
	}
	return c.take(closing)
}

// covers moves past a value, and reports whether decoding it has the same result in any target as in a zero one.
func (l *layout) covers(c *cursor) bool {
	switch {
	case l.isScalar:
		return c.peek() != 'n' && len(c.value()) > 0
	case l.unmarshalsItself:
		return false
	case l.kind == reflect.Slice && (!l.element.isComposite || c.peek() == 'n'):
		return len(c.value()) > 0
	case l.kind == reflect.Slice, l.kind == reflect.Array:
		return l.coversElements(c)
	}
	return l.kind == reflect.Struct && c.take('{') && l.coversFields(c) && c.take('}')
}

// coversFields expects the members in the order of the fields, as json.Marshal writes them.
func (l *layout) coversFields(c *cursor) bool {
	for i := range l.fields {
		switch field := &l.fields[i]; {
		case field.isInlined:
			if field.kind != reflect.Struct || !field.coversFields(c) {
				return false
			}
		case c.takeText(field.label):
			if !field.covers(c) {
				return false
			}
			c.take(',')
		case !field.canBeOmitted || !field.isScalar:
			return false
		}
	}
	return !l.hasHiddenFields
}
