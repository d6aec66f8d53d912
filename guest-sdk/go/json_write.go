package glomers

// This file writes JSON by the plans of json_plan.go.

import (
	"encoding/json"
	"math"
	"reflect"
	"slices"
	"strconv"
	"unicode/utf8"
	"unsafe"
)

type jsonWriter struct {
	text []byte
	err  error
	// Whether a value may come back differently. Only valueCheck can tell.
	hasDoubt bool
	// The entries of the maps that are open.
	entries []writtenEntry
	depth   int
}

// marshal is [json.Marshal].
func marshal(value any) ([]byte, error) {
	w := writeJSON(value)
	if w.err != nil {
		return nil, w.err
	}
	return w.text, nil
}

func writeJSON(value any) jsonWriter {
	var w jsonWriter
	w.content(value)
	return w
}

// dynamic writes the content of an interface.
func (w *jsonWriter) dynamic(value any) {
	switch value := value.(type) {
	case string:
		w.string(value)
		return
	case int:
		w.hasDoubt = true
		w.integer(int64(value))
		return
	}
	w.hasDoubt = w.hasDoubt || (value != nil && !isDecodedType(reflect.TypeOf(value)))
	w.content(value)
}

func (w *jsonWriter) content(value any) {
	if value == nil {
		w.text = append(w.text, "null"...)
		return
	}
	plan, at := planFor(value)
	w.value(plan, at, false)
}

// value writes the variable at an address. encoding/json calls a method with a pointer receiver only if it isAddressable.
func (w *jsonWriter) value(p *jsonPlan, at unsafe.Pointer, isAddressable bool) {
	const room = 64
	if cap(w.text)-len(w.text) < room/2 {
		// append would grow a large buffer by only a quarter.
		w.text = slices.Grow(w.text, len(w.text)+room)
	}
	switch kind := p.writes; {
	case kind == reflect.Int && p.size == 8:
		w.integer(*(*int64)(at))
	case kind == reflect.String:
		w.string(*(*string)(at))
	case kind == reflect.Int:
		w.integer(p.at(at).Int())
	case kind == reflect.Uint && p.size == 8:
		w.digits(*(*uint64)(at))
	case kind == reflect.Uint:
		w.digits(p.at(at).Uint())
	case kind == reflect.Bool:
		w.text = strconv.AppendBool(w.text, *(*bool)(at))
	case kind == reflect.Float64 && isDecimal(*(*float64)(at)):
		w.text = strconv.AppendFloat(w.text, *(*float64)(at), 'f', -1, 64)
	case w.err != nil:
	case kind == reflect.Invalid, kind == reflect.Float64, w.depth == maxPlanDepth:
		w.delegate(p, at, isAddressable)
	case kind != reflect.Struct && kind != reflect.Array && *(*unsafe.Pointer)(at) == nil:
		w.text = append(w.text, "null"...)
	default:
		w.depth++
		w.container(p, at, isAddressable)
		w.depth--
	}
}

// isDecimal reports whether JSON has no exponent for a number.
func isDecimal(number float64) bool {
	return number == 0 || (math.Abs(number) >= 1e-6 && math.Abs(number) < 1e21)
}

func (w *jsonWriter) delegate(p *jsonPlan, at unsafe.Pointer, isAddressable bool) {
	value := p.at(at)
	if isAddressable {
		value = value.Addr()
	}
	text, err := json.Marshal(value.Interface())
	w.text, w.err, w.hasDoubt = append(w.text, text...), err, w.hasDoubt || !p.isOpaque
}

func (w *jsonWriter) container(p *jsonPlan, at unsafe.Pointer, isAddressable bool) {
	switch p.writes {
	case reflect.Struct:
		w.fields(p, at, isAddressable)
	case reflect.Slice:
		w.elements(p.element, (*sliceHeader)(at).data, (*sliceHeader)(at).length, true)
	case reflect.Array:
		w.elements(p.element, at, p.Len(), isAddressable)
	case reflect.Pointer:
		w.value(p.element, *(*unsafe.Pointer)(at), true)
	case reflect.Interface:
		w.dynamic(*(*any)(at))
	default:
		w.mapping(p, at)
	}
}

// end closes a container, whose members each end with a comma.
func (w *jsonWriter) end(bracket byte) {
	if last := &w.text[len(w.text)-1]; *last == ',' {
		*last = bracket
	} else {
		w.text = append(w.text, bracket)
	}
}

func (w *jsonWriter) fields(p *jsonPlan, at unsafe.Pointer, isAddressable bool) {
	for i := range p.channels {
		w.hasDoubt = w.hasDoubt || p.channels[i].at(unsafe.Add(at, p.channels[i].offset)).Len() > 0
	}
	w.text = append(w.text, '{')
	for i := range p.fields {
		field := &p.fields[i]
		if member := unsafe.Add(at, field.offset); !field.omitsEmpty || !field.isEmpty(member) {
			w.text = append(w.text, field.label...)
			w.value(field.jsonPlan, member, isAddressable)
			w.text = append(w.text, ',')
		}
	}
	w.end('}')
}

// isEmpty reports whether omitempty leaves a value out.
func (p *jsonPlan) isEmpty(at unsafe.Pointer) bool {
	switch kind := p.Kind(); {
	case kind == reflect.String:
		return *(*string)(at) == ""
	case p.writes == reflect.Int && p.size == 8:
		return *(*int64)(at) == 0
	case kind == reflect.Array, kind == reflect.Map, kind == reflect.Slice:
		return p.at(at).Len() == 0
	default:
		return (kind <= reflect.Float64 || kind == reflect.Interface || kind == reflect.Pointer) && p.at(at).IsZero()
	}
}

func (w *jsonWriter) elements(p *jsonPlan, first unsafe.Pointer, count int, isAddressable bool) {
	w.text = append(w.text, '[')
	for i := range count {
		w.value(p, unsafe.Add(first, uintptr(i)*p.size), isAddressable)
		w.text = append(w.text, ',')
	}
	w.end(']')
}

// mapping writes the entries in the order in which the map yields them, and then sorts their text.
func (w *jsonWriter) mapping(p *jsonPlan, at unsafe.Pointer) {
	w.text = append(w.text, '{')
	first := len(w.entries)
	if p.Type == reflect.TypeFor[map[string]any]() {
		object := *(*map[string]any)(at)
		w.entries = slices.Grow(w.entries, len(object))
		for key, value := range object {
			start := len(w.text)
			w.string(key)
			w.text = append(w.text, ':')
			w.dynamic(value)
			w.endEntry(key, start)
		}
	} else if p.Type == reflect.TypeFor[integerSet]() {
		set := *(*integerSet)(at)
		w.entries, w.text = slices.Grow(w.entries, len(set)), slices.Grow(w.text, len(`"1234567":{},`)*len(set))
		for key := range set {
			start := len(w.text)
			w.text = append(w.text, '"')
			w.integer(int64(key))
			name := asString(w.text[start+1:])
			w.text = append(w.text, '"', ':', '{', '}')
			w.endEntry(name, start)
		}
	} else if entries := p.at(at); entries.Len() > 0 {
		w.entries = slices.Grow(w.entries, entries.Len())
		w.typedEntries(p, entries)
	}
	sortText(w.text, w.entries[first:])
	w.entries = w.entries[:first]
	w.end('}')
}

func (w *jsonWriter) typedEntries(p *jsonPlan, entries reflect.Value) {
	key, element := reflect.New(p.key.Type), reflect.New(p.element.Type)
	keyAt, elementAt := key.UnsafePointer(), element.UnsafePointer()
	key, element = key.Elem(), element.Elem()
	for entry := entries.MapRange(); entry.Next(); {
		key.SetIterKey(entry)
		start, name := len(w.text), ""
		if p.key.writes == reflect.String {
			name = *(*string)(keyAt)
			w.string(name)
		} else {
			w.text = append(w.text, '"')
			w.value(p.key, keyAt, false)
			name = asString(w.text[start+1:])
			w.text = append(w.text, '"')
		}
		if w.text = append(w.text, ':'); p.element.size > 0 {
			element.SetIterValue(entry)
		}
		w.value(p.element, elementAt, false)
		w.endEntry(name, start)
	}
}

func (w *jsonWriter) endEntry(name string, start int) {
	w.text = append(w.text, ',')
	w.entries = append(w.entries, writtenEntry{name, uint32(start), uint32(len(w.text))})
}

func (w *jsonWriter) integer(number int64) {
	if number < 0 {
		w.text, number = append(w.text, '-'), -number
	}
	w.digits(uint64(number))
}

// digits avoids the nested calls of strconv, which are slow in WebAssembly.
func (w *jsonWriter) digits(number uint64) {
	var digits [20]byte
	at := len(digits) - 1
	for ; number >= 10; number /= 10 {
		digits[at] = byte('0' + number%10)
		at--
	}
	digits[at] = byte('0' + number)
	w.text = append(w.text, digits[at:]...)
}

func (w *jsonWriter) string(value string) {
	isPlain, bits := true, byte(0)
	for i := 0; i < len(value) && isPlain; i++ {
		b := value[i]
		isPlain, bits = b > '>' && b != '\\' || b >= ' ' && b < '<' && b != '"' && b != '&' || b == '=', bits|b
	}
	if isPlain && (bits < utf8.RuneSelf || isPlainText(value)) {
		w.text = append(append(append(w.text, '"'), value...), '"')
		return
	}
	escaped, _ := json.Marshal(value) // Every string can be encoded.
	w.text, w.hasDoubt = append(w.text, escaped...), w.hasDoubt || !utf8.ValidString(value)
}

// isPlainText reports whether JSON needs no escape for the letters beyond ASCII.
func isPlainText(value string) bool {
	for _, letter := range value {
		if letter == utf8.RuneError || letter == '\u2028' || letter == '\u2029' {
			return false
		}
	}
	return true
}
