package glomers

// This file decodes flat objects of plain strings and unsigned integers into plain structs: see plain_types.go.

import "reflect"

// decodePlain is json.Unmarshal if it returns true. Otherwise it has not changed the target.
func decodePlain(text []byte, target any) bool {
	pointer := reflect.ValueOf(target)
	if pointer.Kind() != reflect.Pointer || pointer.IsNil() || len(text) == 0 || text[0] != '{' {
		return false
	}
	object := pointer.Elem()
	fields := plainFieldsOf(object.Type())
	if fields == nil {
		return false
	}
	var members [maxPlainKeys]plainMember
	for i := range members {
		text = members[i].read(text[1:], fields)
		if string(text) == "}" {
			for _, member := range members[:i+1] {
				member.assign(object)
			}
			return true
		}
		if len(text) == 0 || text[0] != ',' {
			break
		}
	}
	return false
}

// plainMember is a key and its value.
type plainMember struct {
	field  *plainField // nil for an unknown key
	text   []byte
	number int64
}

// read returns the text after the member, or nil if the member is not plain or does not fit its field.
func (m *plainMember) read(text []byte, fields []plainField) []byte {
	key, text, ok := cutPlainString(text)
	if !ok || len(text) < 2 || text[0] != ':' {
		return nil
	}
	m.field = findPlainField(fields, asString(key))
	if text[1] == '"' {
		m.text, text, ok = cutPlainString(text[1:])
		ok = ok && (m.field == nil || m.field.kind == reflect.String)
	} else {
		m.number, text, ok = cutDigits(text[1:])
		ok = ok && (m.field == nil || m.field.kind == reflect.Int || m.field.kind == reflect.Pointer)
	}
	if !ok {
		return nil
	}
	return text
}

func (m *plainMember) assign(object reflect.Value) {
	if m.field == nil {
		return
	}
	value := object.FieldByIndex(m.field.index)
	if m.field.kind == reflect.String {
		value.SetString(string(m.text))
		return
	}
	if m.field.kind == reflect.Pointer && value.IsNil() {
		value.Set(reflect.ValueOf(new(int)))
	}
	reflect.Indirect(value).SetInt(m.number)
}

func cutPlainString(text []byte) (content, rest []byte, ok bool) {
	end := 1
	for end < len(text) && isPlainByte(text[end]) {
		end++
	}
	if end >= len(text) || text[0] != '"' || text[end] != '"' {
		return nil, nil, false
	}
	return text[1:end], text[end+1:], true
}

// cutDigits reads up to nine digits, which fit an int on every platform.
func cutDigits(text []byte) (number int64, rest []byte, ok bool) {
	end := 0
	for ; end < min(len(text), 9) && text[end] >= '0' && text[end] <= '9'; end++ {
		number = 10*number + int64(text[end]-'0')
	}
	return number, text[end:], end == 1 || end > 1 && text[0] != '0'
}
