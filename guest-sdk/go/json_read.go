package glomers

// This file reads JSON by the plans of json_plan.go.

import (
	"encoding/json"
	"reflect"
	"strconv"
	"unsafe"
)

type jsonReader struct {
	cursor
	depth int
}

// unmarshal is [json.Unmarshal], subject to [UseNumber]. After a syntax error, the target may have changed too.
func unmarshal(text []byte, target any) error {
	if pointer := reflect.ValueOf(target); pointer.Kind() == reflect.Pointer && !pointer.IsNil() {
		r := jsonReader{cursor: cursor{text: text}}
		plan, _ := planFor(target)
		if plan.reads == reflect.Pointer && r.read(plan.element, pointer.UnsafePointer()) && r.peek() == 0 && r.at == len(text) {
			return nil
		}
	}
	// This also words the error of a text that does not fit.
	return unmarshalGenerally(text, target)
}

// read decodes the next value into a variable. It returns false only if json.Unmarshal would fail.
func (r *jsonReader) read(p *jsonPlan, at unsafe.Pointer) bool {
	first := r.peek()
	start := r.at
	switch kind := p.reads; {
	case kind == reflect.String && first == '"':
		content, ok := r.string()
		if ok {
			*(*string)(at) = string(content)
		}
		return ok
	case (kind == reflect.Int || kind == reflect.Uint) && r.integer(p, at):
		return true
	case kind == reflect.Bool && (r.takeText("true") || r.takeText("false")):
		*(*bool)(at) = first == 't'
		return true
	case kind == reflect.Float64 && r.float((*float64)(at)):
		return true
	case first == 'n' && (kind == reflect.Map || kind == reflect.Slice || kind == reflect.Pointer):
		p.at(at).SetZero()
		return r.takeText("null")
	case r.depth < maxPlanDepth && fitsContainer(kind, first, at):
		r.depth++
		ok := r.container(p, at)
		r.depth--
		return ok
	}
	r.at = start
	return unmarshalGenerally(r.value(), p.at(at).Addr().Interface()) == nil
}

func fitsContainer(kind reflect.Kind, first byte, at unsafe.Pointer) bool {
	switch kind {
	case reflect.Struct, reflect.Map:
		return first == '{'
	case reflect.Slice, reflect.Array:
		return first == '['
	case reflect.Interface:
		// encoding/json would decode into the pointer.
		return reflect.ValueOf(*(*any)(at)).Kind() != reflect.Pointer
	}
	return kind == reflect.Pointer
}

func (r *jsonReader) container(p *jsonPlan, at unsafe.Pointer) bool {
	switch p.reads {
	case reflect.Struct:
		return r.fields(p, at)
	case reflect.Map:
		return r.entries(p, p.at(at))
	case reflect.Interface:
		return r.dynamic((*any)(at))
	case reflect.Pointer:
		if *(*unsafe.Pointer)(at) == nil {
			*(*unsafe.Pointer)(at) = reflect.New(p.element.Type).UnsafePointer()
		}
		return r.read(p.element, *(*unsafe.Pointer)(at))
	}
	return r.elements(p, at)
}

// opens moves into a container, and reports whether it has a member.
func (r *jsonReader) opens(closing byte) bool {
	r.at++
	return r.peek() != closing
}

func (r *jsonReader) fields(p *jsonPlan, at unsafe.Pointer) bool {
	// The members usually have the order of the fields.
	for next, hasMore := 0, r.opens('}'); hasMore; hasMore = r.take(',') {
		var field *jsonField
		if next < len(p.fields) && r.takeText(p.fields[next].label) {
			field = &p.fields[next]
		} else if name, ok := r.string(); ok && r.take(':') {
			field = p.fieldNamed(name)
		} else {
			return false
		}
		if field == nil && r.skip() {
			continue
		}
		if field == nil || !r.read(field.jsonPlan, unsafe.Add(at, field.offset)) {
			return false
		}
		next = field.next
	}
	return r.take('}')
}

// skip moves past a value, and reports whether it is valid.
func (r *jsonReader) skip() bool {
	if r.peek() == '"' {
		_, ok := r.string()
		return ok
	}
	_, ok := r.number()
	return ok || json.Valid(r.value())
}

// elements decodes into the existing elements first, as encoding/json does.
func (r *jsonReader) elements(p *jsonPlan, at unsafe.Pointer) bool {
	list, count := (*sliceHeader)(at), 0
	if p.reads == reflect.Array {
		list = &sliceHeader{at, p.Len(), p.Len()}
	}
	for hasMore := r.opens(']'); hasMore; hasMore = r.take(',') {
		if count == list.capacity && p.reads == reflect.Slice {
			list.length = count
			p.at(at).Grow(max(2, count))
		}
		if count == list.capacity && r.skip() {
			continue
		}
		if count == list.capacity || !r.read(p.element, unsafe.Add(list.data, uintptr(count)*p.element.size)) {
			return false
		}
		count++
	}
	for ; p.reads == reflect.Array && count < list.length; count++ {
		p.at(at).Index(count).SetZero()
	}
	if list.length = count; count == 0 && p.reads == reflect.Slice {
		*list = sliceHeader{data: unsafe.Pointer(new(struct{}))}
	}
	return r.take(']')
}

func (r *jsonReader) entries(p *jsonPlan, entries reflect.Value) bool {
	if entries.IsNil() {
		entries.Set(reflect.MakeMap(p.Type))
	}
	key, element := reflect.New(p.key.Type), reflect.New(p.element.Type)
	keyAt, elementAt := key.UnsafePointer(), element.UnsafePointer()
	key, element = key.Elem(), element.Elem()
	set, isSet := entries.Interface().(integerSet)
	for hasMore := r.opens('}'); hasMore; hasMore = r.take(',') {
		if p.element.size > 0 {
			element.SetZero()
		}
		if r.peek() != '"' || !r.key(p.key, keyAt) || !r.take(':') || !r.read(p.element, elementAt) {
			return false
		}
		if isSet {
			set[*(*int)(keyAt)] = struct{}{}
		} else {
			entries.SetMapIndex(key, element)
		}
	}
	return r.take('}')
}

func (r *jsonReader) key(p *jsonPlan, at unsafe.Pointer) bool {
	if p.reads == reflect.String {
		return r.read(p, at)
	}
	start := r.at
	if r.at++; r.integer(p, at) && r.takeText(`"`) {
		return true
	}
	r.at = start
	name, ok := r.string()
	if p.reads == reflect.Int {
		number, err := strconv.ParseInt(asString(name), 10, p.Bits())
		p.at(at).SetInt(number)
		return ok && err == nil
	}
	number, err := strconv.ParseUint(asString(name), 10, p.Bits())
	p.at(at).SetUint(number)
	return ok && err == nil
}

func (r *jsonReader) dynamic(target *any) bool {
	switch first := r.peek(); {
	case first == '{':
		return readAs[map[string]any](r, target)
	case first == '[':
		return readAs[[]any](r, target)
	case first == '"':
		return readAs[string](r, target)
	case first == 't', first == 'f':
		return readAs[bool](r, target)
	case first == 'n':
		*target = nil
		return r.takeText("null")
	case useNumber:
		text := r.value()
		*target = json.Number(text)
		return json.Valid(text)
	}
	return readAs[float64](r, target)
}

func readAs[T any](r *jsonReader, target *any) bool {
	value := new(T)
	plan, _ := planFor((*T)(nil))
	ok := r.read(plan.element, unsafe.Pointer(value))
	if ok {
		*target = *value
	}
	return ok
}

// number reads an integer of up to 18 digits, which cannot overflow. It does not move past anything else.
func (r *jsonReader) number() (number int64, ok bool) {
	text, start := r.text, r.at
	if start < len(text) && text[start] == '-' {
		start++
	}
	end := start
	for ; end < len(text) && text[end]-'0' < 10; end++ {
		number = 10*number + int64(text[end]-'0')
	}
	if end == start || end-start > 18 || (text[start] == '0' && end > r.at+1) ||
		(end < len(text) && (text[end] == '.' || text[end] == 'e' || text[end] == 'E')) {
		return 0, false
	}
	if start > r.at {
		number = -number
	}
	r.at = end
	return number, true
}

func (r *jsonReader) integer(p *jsonPlan, at unsafe.Pointer) bool {
	number, ok := r.number()
	switch {
	case !ok, number < 0 && p.reads == reflect.Uint:
		return false
	case p.size == 8:
		*(*int64)(at) = number
	case p.reads == reflect.Int && !p.OverflowInt(number):
		p.at(at).SetInt(number)
	case p.reads == reflect.Uint && !p.OverflowUint(uint64(number)):
		p.at(at).SetUint(uint64(number))
	default:
		return false
	}
	return true
}

func (r *jsonReader) float(target *float64) bool {
	if number, ok := r.number(); ok {
		*target = float64(number)
		return true
	}
	text := r.value()
	number, err := strconv.ParseFloat(asString(text), 64)
	ok := err == nil && json.Valid(text)
	if ok {
		*target = number
	}
	return ok
}
