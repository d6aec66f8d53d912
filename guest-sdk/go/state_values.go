package glomers

// This file finds the values in a state that a successor would read back differently.

import (
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"
	"unsafe"
)

// valueError is a problem with a value. Its path is collected from the inside out, so a correct state builds no paths.
type valueError struct {
	steps   []string
	problem string
}

func (e *valueError) Error() string {
	steps := slices.Clone(e.steps)
	slices.Reverse(steps)
	return "state" + strings.Join(steps, "") + e.problem
}

// field identifies the problem and its field, which the elements of a collection share.
func (e *valueError) field() string {
	isElement := func(step string) bool { return step[0] == '[' }
	return strings.Join(slices.DeleteFunc(slices.Clone(e.steps), isElement), "") + e.problem
}

type valueErrors []*valueError

// with adds the problems of a member, unless an earlier element had them too.
func (found valueErrors) with(inner valueErrors, format string, step any) valueErrors {
	for _, e := range inner {
		e.steps = append(e.steps, fmt.Sprintf(format, step))
		isSame := func(other *valueError) bool { return other.problem == e.problem && other.field() == e.field() }
		if len(found) <= maxProblems && !slices.ContainsFunc(found, isSame) {
			found = append(found, e)
		}
	}
	return found
}

// valueCheck is one walk through a state.
type valueCheck struct {
	// The pointers that main has put into interface values. json.Unmarshal decodes into these.
	prepared map[unsafe.Pointer]bool
	// Whether this walk fills prepared.
	isPreparing bool
	types       map[reflect.Type][]string
	plans       map[checkedType]*plan
	// The references that the walk has followed. It is set only for a state that is refused, which may have a cycle.
	entered map[reference]bool
}

// plan says how to walk the values of one type. Reflection on types is too slow to repeat for each value.
type plan struct {
	isOpaque bool
	// Whether UnmarshalJSON decides what the interface values below become.
	unmarshalsItself bool
	fields           []reflect.StructField
	// The plan of each field, or of the element, once the walk has met such a value.
	members []*plan
}

func newValueCheck(prepared map[unsafe.Pointer]bool) *valueCheck {
	return &valueCheck{prepared: prepared, types: map[reflect.Type][]string{}, plans: map[checkedType]*plan{}}
}

func (c *valueCheck) planOf(v reflect.Value) *plan {
	key := checkedType{v.Type(), v.CanAddr()}
	if known := c.plans[key]; known != nil {
		return known
	}
	t := key.Type
	made := &plan{
		isOpaque:         isExact(t) || holdsNoData(t) || marshalsItself(t, key.isAddressable),
		unmarshalsItself: reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()),
	}
	switch t.Kind() {
	case reflect.Struct:
		made.fields = slices.DeleteFunc(slices.Collect(t.Fields()), func(field reflect.StructField) bool {
			isVisible := field.IsExported() || isEmbeddedStruct(field) || field.Type.Kind() == reflect.Chan
			return !isVisible || isSkipped(field) || isExact(field.Type)
		})
	case reflect.Slice, reflect.Array:
		made.isOpaque = made.isOpaque || isExact(t.Elem())
	case reflect.Map:
		made.isOpaque = made.isOpaque || (isExact(t.Key()) && isExact(t.Elem()))
	}
	made.members = make([]*plan, max(1, len(made.fields)))
	c.plans[key] = made
	return made
}

// isExact reports whether a type is a boolean or an integer, which JSON never changes.
func isExact(t reflect.Type) bool { return t.Kind() <= reflect.Uintptr }

// checkValue returns the problems below a value.
func (c *valueCheck) checkValue(v reflect.Value, isConverted bool) valueErrors {
	var unknown *plan
	return c.checkMember(v, &unknown, isConverted)
}

// checkMember is checkValue with a place that caches the value's plan.
func (c *valueCheck) checkMember(v reflect.Value, cached **plan, isConverted bool) (found valueErrors) {
	if *cached == nil {
		*cached = c.planOf(v)
	}
	plan := *cached
	if plan.isOpaque || (c.entered != nil && !c.enter(v)) {
		return nil
	}
	isConverted = isConverted || plan.unmarshalsItself
	switch v.Kind() {
	case reflect.String:
		if !utf8.ValidString(v.String()) {
			return valueErrors{{problem: " is not valid UTF-8, so it would be altered: use []byte"}}
		}
	case reflect.Float32, reflect.Float64:
		if number := v.Float(); math.IsNaN(number) || math.IsInf(number, 0) {
			return valueErrors{{problem: fmt.Sprintf(" is %v, which JSON cannot hold: use a finite number or a nil pointer", number)}}
		}
	case reflect.Chan:
		if v.Len() > 0 && v.Type().Elem().Size() > 0 {
			return valueErrors{{problem: " is a channel whose buffered values would be lost: use a slice, " + skipAdvice}}
		}
	case reflect.Pointer:
		if !v.IsNil() {
			return c.checkMember(v.Elem(), &plan.members[0], isConverted)
		}
	case reflect.Interface:
		if !v.IsNil() {
			return c.checkDynamic(v.Elem(), isConverted)
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			if inner := c.checkMember(v.Index(i), &plan.members[0], isConverted); inner != nil {
				found = found.with(inner, "[%d]", i)
			}
		}
	case reflect.Map:
		hasInvalidKey := false
		for entry := v.MapRange(); entry.Next(); {
			key := entry.Key()
			if key.Kind() == reflect.String && !utf8.ValidString(key.String()) {
				hasInvalidKey = true
			}
			if inner := c.checkMember(entry.Value(), &plan.members[0], isConverted); inner != nil {
				found = found.with(inner, "[%#v]", key)
			}
		}
		if hasInvalidKey {
			found = append(found, &valueError{problem: " has a key that is not valid UTF-8, so it would be altered: encode the keys"})
		}
	case reflect.Struct:
		for i := range plan.fields {
			field := &plan.fields[i]
			if inner := c.checkMember(v.Field(field.Index[0]), &plan.members[i], isConverted); inner != nil {
				found = found.with(inner, ".%s", field.Name)
			}
		}
	}
	return found
}

// enter returns false for a reference that the walk has already followed.
func (c *valueCheck) enter(v reflect.Value) bool {
	if kind := v.Kind(); kind != reflect.Pointer && kind != reflect.Map && kind != reflect.Slice {
		return true
	}
	key := reference{v.Type(), v.UnsafePointer()}
	isNew := !c.entered[key]
	c.entered[key] = true
	return isNew
}

// checkDynamic checks the content of an interface value, whose type the successor cannot know.
func (c *valueCheck) checkDynamic(v reflect.Value, isConverted bool) (found valueErrors) {
	t := v.Type()
	if t.Kind() == reflect.Pointer && c.isPreparing {
		c.prepared[v.UnsafePointer()] = true
	}
	isPrepared := t.Kind() == reflect.Pointer && c.prepared[v.UnsafePointer()]
	if isDecodedType(t) {
		return c.checkValue(v, isConverted)
	}
	if !isPrepared && !isConverted && !c.isPreparing {
		return valueErrors{{problem: fmt.Sprintf(" holds a value of type %s in an interface, which would come back as "+
			"another type: declare a concrete type, or json.RawMessage", t)}}
	}
	if _, isKnown := c.types[t]; !isKnown {
		c.types[t] = typeProblems(t, "", c.entered != nil)
	}
	for _, problem := range c.types[t] {
		found = append(found, &valueError{problem: problem})
	}
	return append(found, c.checkValue(v, isConverted)...)
}

// isDecodedType reports whether decoding into an interface value can produce this type.
func isDecodedType(t reflect.Type) bool {
	switch t {
	case reflect.TypeFor[bool](), reflect.TypeFor[string](), reflect.TypeFor[[]any](), reflect.TypeFor[map[string]any]():
		return true
	case reflect.TypeFor[float64]():
		return !useNumber
	default:
		return useNumber && t == reflect.TypeFor[json.Number]()
	}
}
