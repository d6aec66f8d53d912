package glomers

// This file finds the fields of a state that encoding/json would drop, from their types alone.

import (
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"strings"
)

const skipAdvice = "or tag it `json:\"-\"` if a swap may reset it"

// maxProblems limits the fields that one refusal names.
const maxProblems = 32

// typeCheck is one search through the types of a state.
type typeCheck struct {
	// The types that need no further check, so that a recursive type ends the search.
	seen     map[checkedType]bool
	problems []string
	// Whether to report the types that json.Marshal rejects. It does so only when it meets a value of such a type.
	withUnsupported bool
}

// typeProblems describes each field below a type that would not be saved.
func typeProblems(t reflect.Type, path string, withUnsupported bool) []string {
	c := typeCheck{seen: map[checkedType]bool{}, withUnsupported: withUnsupported}
	c.check(t, false, path)
	return c.problems
}

func (c *typeCheck) report(format string, arguments ...any) {
	c.problems = append(c.problems, fmt.Sprintf(format, arguments...))
}

// checkedType is a type at some place in the state. Methods with a pointer receiver are called only on addressable values.
type checkedType struct {
	reflect.Type
	isAddressable bool
}

func (c *typeCheck) check(t reflect.Type, isAddressable bool, path string) {
	key, before := checkedType{t, isAddressable}, len(c.problems)
	if c.seen[key] || holdsNoData(t) || before > maxProblems {
		return
	}
	c.seen[key] = true
	if !marshalsItself(t, isAddressable) {
		c.checkContents(t, isAddressable, path)
	} else if err := checkPromotedMarshaler(t, path); err != nil {
		c.report("%v", err)
	}
	// A type with a problem is reported at each of its places.
	c.seen[key] = len(c.problems) == before
}

func (c *typeCheck) checkContents(t reflect.Type, isAddressable bool, path string) {
	switch t.Kind() {
	case reflect.Pointer:
		c.check(t.Elem(), true, path)
	case reflect.Slice:
		c.check(t.Elem(), true, path+"[*]")
	case reflect.Array:
		c.check(t.Elem(), isAddressable, path+"[*]")
	case reflect.Map:
		if c.withUnsupported && !isSupportedKey(t.Key()) {
			c.report("%s is a %s, whose keys encoding/json cannot save: use int or string keys", path, t)
		}
		c.check(t.Elem(), false, path+"[*]")
	case reflect.Chan, reflect.Func, reflect.Complex64, reflect.Complex128, reflect.UnsafePointer:
		if c.withUnsupported {
			c.report("%s has type %s, which encoding/json cannot save: change the type, %s", path, t, skipAdvice)
		}
	case reflect.Struct:
		switch {
		case marshalsItself(t, true):
			c.report("%s is not addressable, so the marshaling method of *%s is not called: store a pointer", path, t)
		case t.PkgPath() == "sync" || t.PkgPath() == "sync/atomic":
			c.report("%s has type %s, whose contents encoding/json cannot see: use a plain value with a lock, %s",
				path, t, skipAdvice)
		default:
			c.checkFields(t, isAddressable, path, map[string]string{})
		}
	}
}

func isSupportedKey(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Float32, reflect.Float64:
		// This depends on the version of Go.
		if _, err := json.Marshal(map[float64]bool{0: true}); err == nil {
			return true
		}
	case reflect.String:
		return true
	}
	return (isExact(t) && t.Kind() != reflect.Bool) || t.Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

// checkFields checks a struct and the structs that it embeds. They share one JSON object, whose member names are in paths.
func (c *typeCheck) checkFields(t reflect.Type, isAddressable bool, parent string, paths map[string]string) {
	for i := range t.NumField() {
		field := t.Field(i)
		if isSkipped(field) {
			// json.Marshal rejects the channel in a timer or a ticker.
			if c.withUnsupported && field.IsExported() && field.Tag.Get("json") != "-" && pointee(field.Type).PkgPath() == "time" {
				c.report("%s.%s has type %s, which encoding/json cannot save: tag it `json:\"-\"`", parent, field.Name, field.Type)
			}
			continue
		}
		path := parent + "." + field.Name
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		inner := pointee(field.Type)
		if isEmbeddedStruct(field) && name == "" && inner != t && !strings.HasPrefix(inner.PkgPath(), "sync") {
			c.checkFields(inner, isAddressable || inner != field.Type, path, paths)
			continue
		}
		if !field.IsExported() && !isEmbeddedStruct(field) {
			if kind := field.Type.Kind(); kind == reflect.Func || kind == reflect.Chan {
				continue // checkValue looks into the channel.
			}
			c.report("%s is unexported, so it would be lost: capitalize its name, give its struct "+
				"MarshalJSON and UnmarshalJSON methods, %s", path, skipAdvice)
			// Exporting the field would reveal the problems of its type. Another package's fields cannot be exported.
			if inner.PkgPath() == "" || inner.PkgPath() == field.PkgPath || strings.HasPrefix(inner.PkgPath(), "sync") {
				c.check(field.Type, isAddressable, path)
			}
			continue
		}
		if name == "" {
			name = field.Name
		}
		if other, isTaken := paths[name]; isTaken {
			c.report("%s and %s have the same JSON name %q, so at most one would be saved: change a name or a tag",
				other, path, name)
		}
		paths[name] = path
		c.check(field.Type, isAddressable, path)
	}
}

// checkPromotedMarshaler refuses a struct that inherits its marshaling method from an embedded field, such as a time.Time,
// and has further fields. The method writes only the embedded one.
func checkPromotedMarshaler(t reflect.Type, path string) error {
	t = pointee(t)
	if t.Kind() != reflect.Struct || declaresMarshaler(t) || declaresMarshaler(reflect.PointerTo(t)) {
		return nil
	}
	fields := slices.DeleteFunc(slices.Collect(t.Fields()), isSkipped)
	source := slices.IndexFunc(fields, func(field reflect.StructField) bool {
		return field.Anonymous && marshalsItself(field.Type, true)
	})
	if source < 0 {
		return nil
	}
	embedded := fields[source]
	if others := slices.Delete(fields, source, source+1); len(others) > 0 {
		return fmt.Errorf("%s.%s would be lost, because the embedded %s marshals the whole struct: make that a named field",
			path, others[0].Name, embedded.Type)
	}
	return checkPromotedMarshaler(embedded.Type, path+"."+embedded.Name)
}

// declaresMarshaler reports whether the marshaling method of a type is in the source, and not generated for embedding.
func declaresMarshaler(t reflect.Type) bool {
	// With constant names, the linker can still remove all other unused methods.
	method, ok := t.MethodByName("MarshalJSON")
	if !ok {
		method, ok = t.MethodByName("MarshalText")
	}
	if !ok {
		return false
	}
	code := method.Func.Pointer()
	file, _ := runtime.FuncForPC(code).FileLine(code)
	return file != "<autogenerated>"
}

func marshalsItself(t reflect.Type, isAddressable bool) bool {
	if isAddressable && t.Kind() != reflect.Pointer {
		t = reflect.PointerTo(t)
	}
	return t.Implements(reflect.TypeFor[json.Marshaler]()) || t.Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

// isSkipped reports whether a field is left out on purpose, or has nothing to save.
func isSkipped(field reflect.StructField) bool {
	return field.Name == "_" || field.Tag.Get("json") == "-" || holdsNoData(field.Type)
}

func isEmbeddedStruct(field reflect.StructField) bool {
	return field.Anonymous && pointee(field.Type).Kind() == reflect.Struct
}

// holdsNoData reports whether a type is empty, a lock, or a handle that the successor's main creates again.
func holdsNoData(t reflect.Type) bool {
	if t.Size() == 0 {
		return true
	}
	switch t = pointee(t); t.PkgPath() {
	case "sync":
		return t.Name() != "Map"
	case "context":
		return true
	case "log", "log/slog":
		return t.Name() == "Logger"
	case "time":
		return t.Name() == "Timer" || t.Name() == "Ticker"
	case reflect.TypeFor[Node]().PkgPath():
		return slices.Contains([]string{"Node", "KV", "Disk", "Timer", "Condition", "Place"}, t.Name())
	}
	return false
}

func pointee(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}
