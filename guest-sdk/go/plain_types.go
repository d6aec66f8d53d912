package glomers

// This file recognizes the structs that plain_encode.go and plain_decode.go handle without encoding/json, which takes a
// third of an event's time. The results are those of encoding/json, and it handles everything else.

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
)

type plainField struct {
	name      string
	index     []int
	kind      reflect.Kind // identifies one of plainTypes
	omitEmpty bool
}

var plainTypes = []reflect.Type{
	reflect.TypeFor[string](), reflect.TypeFor[int](), reflect.TypeFor[bool](), reflect.TypeFor[*int](), reflect.TypeFor[[]int](),
}

type knownStruct struct {
	typ    reflect.Type
	fields []plainField
}

// knownStructs is not a map, which would draw random numbers and so change the runs of stored seeds.
var knownStructs [64]atomic.Pointer[knownStruct]

// plainFieldsOf returns nil unless the type is a plain struct. It also returns nil the first time, because encoding/json
// draws random numbers when it meets a new type.
func plainFieldsOf(typ reflect.Type) []plainField {
	if typ.Kind() != reflect.Struct {
		return nil
	}
	for i := range knownStructs {
		known := knownStructs[i].Load()
		if known == nil {
			knownStructs[i].Store(&knownStruct{typ, appendPlainFields(nil, typ, nil)})
			break
		}
		if known.typ == typ {
			return known.fields
		}
	}
	return nil
}

// appendPlainFields returns nil if the struct has methods, which may be marshalers, or a field with special rules.
func appendPlainFields(fields []plainField, typ reflect.Type, path []int) []plainField {
	if reflect.PointerTo(typ).NumMethod() > 0 {
		return nil
	}
	for i := range typ.NumField() {
		field, index := typ.Field(i), append(slices.Clone(path), i)
		if !field.IsExported() {
			return nil
		}
		if field.Anonymous && field.Tag == "" && field.Type.Kind() == reflect.Struct {
			if fields = appendPlainFields(fields, field.Type, index); fields == nil {
				return nil
			}
			continue
		}
		name, omitEmpty := strings.CutSuffix(field.Tag.Get("json"), ",omitempty")
		name = cmp.Or(name, field.Name)
		if field.Anonymous || !isPlainName(name) || !slices.Contains(plainTypes, field.Type) || findPlainField(fields, name) != nil {
			return nil
		}
		fields = append(fields, plainField{name, index, field.Type.Kind(), omitEmpty})
	}
	return fields
}

func isPlainName(name string) bool {
	return strings.Trim(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_") == ""
}

// findPlainField looks up an ASCII name, in any case.
func findPlainField(fields []plainField, name string) *plainField {
	for i := range fields {
		if len(fields[i].name) == len(name) && strings.EqualFold(fields[i].name, name) {
			return &fields[i]
		}
	}
	return nil
}

// isPlainByte reports whether encoding/json reads and writes this byte of a string unchanged.
func isPlainByte(c byte) bool {
	return c >= ' ' && c <= '~' && c != '"' && c != '\\' && c != '<' && c != '>' && c != '&'
}
