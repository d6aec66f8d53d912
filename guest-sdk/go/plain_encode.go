package glomers

// This file encodes small maps and plain structs: see plain_types.go.

import (
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
)

// maxPlainKeys limits the fast paths to objects whose keys fit in an array on the stack.
const maxPlainKeys = 8

// marshal is [json.Marshal].
func marshal(body any) ([]byte, error) {
	const usualLength = 64
	if object, _ := body.(map[string]any); object != nil && len(object) <= maxPlainKeys {
		return appendMap(make([]byte, 0, usualLength), object)
	}
	if value := reflect.Indirect(reflect.ValueOf(body)); value.IsValid() {
		if fields := plainFieldsOf(value.Type()); fields != nil {
			return appendStruct(make([]byte, 0, usualLength), value, fields), nil
		}
	}
	return json.Marshal(body)
}

// appendMap iterates once, as encoding/json does, because each iteration draws random numbers.
func appendMap(text []byte, object map[string]any) ([]byte, error) {
	keys := make([]string, 0, maxPlainKeys)
	for key := range object {
		keys = append(keys, key)
	}
	slices.Sort(keys)
	text = append(text, '{')
	for _, key := range keys {
		text = appendKey(text, key)
		switch value := object[key].(type) {
		case string:
			text = appendString(text, value)
		case int:
			text = appendInt(text, value)
		case []int:
			text = appendInts(text, value)
		default:
			encoded, err := json.Marshal(value)
			if err != nil {
				return nil, err
			}
			text = append(text, encoded...)
		}
	}
	return append(text, '}'), nil
}

func appendStruct(text []byte, object reflect.Value, fields []plainField) []byte {
	text = append(text, '{')
	for _, field := range fields {
		value := object.FieldByIndex(field.index)
		if field.omitEmpty && (value.IsZero() || field.kind == reflect.Slice && value.Len() == 0) {
			continue
		}
		text = appendKey(text, field.name)
		switch value = reflect.Indirect(value); value.Kind() {
		case reflect.String:
			text = appendString(text, value.String())
		case reflect.Int:
			text = appendInt(text, int(value.Int()))
		case reflect.Bool:
			text = strconv.AppendBool(text, value.Bool())
		case reflect.Slice:
			text = appendInts(text, value.Interface().([]int))
		default:
			text = append(text, "null"...)
		}
	}
	return append(text, '}')
}

func appendKey(text []byte, key string) []byte {
	if text[len(text)-1] != '{' {
		text = append(text, ',')
	}
	return append(appendString(text, key), ':')
}

func appendString(text []byte, value string) []byte {
	for i := range len(value) {
		if !isPlainByte(value[i]) {
			encoded, _ := json.Marshal(value) // Every string can be encoded.
			return append(text, encoded...)
		}
	}
	return append(append(append(text, '"'), value...), '"')
}

// appendInt avoids the nested calls of strconv, which are slow in WebAssembly.
func appendInt(text []byte, value int) []byte {
	if value <= 0 {
		return strconv.AppendInt(text, int64(value), 10)
	}
	start := len(text)
	for rest := uint(value); rest > 0; rest /= 10 {
		text = append(text, byte('0'+rest%10))
	}
	slices.Reverse(text[start:])
	return text
}

func appendInts(text []byte, values []int) []byte {
	if values == nil {
		return append(text, "null"...)
	}
	const usualLength = 6
	text = append(slices.Grow(text, usualLength*len(values)), '[')
	for i, value := range values {
		if i > 0 {
			text = append(text, ',')
		}
		text = appendInt(text, value)
	}
	return append(text, ']')
}
