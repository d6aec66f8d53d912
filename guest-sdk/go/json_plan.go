package glomers

// This file makes one plan for each type, by which json_write.go and json_read.go convert its values in one pass. Their results
// are those of encoding/json, which handles each type that has its own methods or a rare rule.

import (
	"cmp"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"unsafe"
)

// maxPlanDepth is the nesting beyond which encoding/json takes over, because it detects cycles.
const maxPlanDepth = 100

// integerSet is the commonest large map, so it is converted without reflection.
type integerSet = map[int]struct{}

// jsonPlan says how to convert the values of one type.
type jsonPlan struct {
	reflect.Type
	// The kinds by which a value is written and read. Invalid leaves that to encoding/json.
	writes, reads reflect.Kind
	size          uintptr
	// Whether an interface holds such a value itself, and not its address.
	isDirect bool
	// Whether JSON certainly keeps a value that encoding/json writes.
	isOpaque     bool
	key, element *jsonPlan
	fields       []jsonField
	// The unexported channels of a struct, whose buffered values JSON would lose.
	channels []jsonField
}

type jsonField struct {
	*jsonPlan
	offset uintptr
	name   string
	// The name as JSON, and a colon.
	label      string
	omitsEmpty bool
	// The position of the next field.
	next int
}

// sliceHeader and anyHeader are the layouts of a slice and of an empty interface.
type (
	sliceHeader struct {
		data             unsafe.Pointer
		length, capacity int
	}
	anyHeader struct{ typ, data unsafe.Pointer }
)

func headerOf(value any) anyHeader { return *(*anyHeader)(unsafe.Pointer(&value)) }

type rootPlan struct {
	typ  unsafe.Pointer
	plan *jsonPlan
}

// rootPlans has the types that were converted in an interface. It is not a map, which would draw random numbers, so that saving
// the state would change the rest of a run.
var rootPlans atomic.Pointer[[]rootPlan]

// planFor returns the plan of a value that is not nil, and the value's address. The caller must not write there.
func planFor(value any) (*jsonPlan, unsafe.Pointer) {
	header := headerOf(value)
	var plan *jsonPlan
	var known []rootPlan
	if list := rootPlans.Load(); list != nil {
		known = *list
	}
	for i := 0; i < len(known) && plan == nil; i++ {
		if known[i].typ == header.typ {
			plan = known[i].plan
		}
	}
	if plan == nil {
		plan = new(planner).plan(reflect.TypeOf(value))
		rootPlans.Store(new(append(slices.Clip(known), rootPlan{header.typ, plan})))
	}
	if plan.isDirect {
		return plan, unsafe.Pointer(new(header.data))
	}
	return plan, header.data
}

// at returns the variable at an address.
func (p *jsonPlan) at(address unsafe.Pointer) reflect.Value {
	return reflect.NewAt(p.Type, address).Elem()
}

// planner holds the plans so far, so that a recursive type ends.
type planner []*jsonPlan

func (made *planner) plan(t reflect.Type) *jsonPlan {
	for _, known := range *made {
		if known.Type == t {
			return known
		}
	}
	p := &jsonPlan{Type: t, size: t.Size()}
	*made = append(*made, p)
	p.isDirect = p.size == unsafe.Sizeof(p) && headerOf(reflect.Zero(t).Interface()).data == nil
	p.isOpaque = marshalsItself(t, false) || isBytes(t)
	if kind := made.complete(p); kind != reflect.Invalid {
		if !marshalsItself(t, true) {
			p.writes = kind
		}
		if !unmarshalsItself(t) {
			p.reads = kind
		}
	}
	return p
}

func isBytes(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8
}

// complete adds the plans of a type's parts. It returns Int for a signed integer, Uint for another, and Invalid if the type has
// a rare rule.
func (made *planner) complete(p *jsonPlan) reflect.Kind {
	switch kind := p.Kind(); {
	case kind >= reflect.Int && kind <= reflect.Int64:
		return reflect.Int
	case kind >= reflect.Uint && kind <= reflect.Uint64:
		return reflect.Uint
	case kind == reflect.Bool, kind == reflect.Float64, kind == reflect.String && p.Type != reflect.TypeFor[json.Number]():
	case p.Type == reflect.TypeFor[any]():
	case kind == reflect.Pointer && p.Name() == "", kind == reflect.Array, kind == reflect.Slice && !isBytes(p.Type):
		p.element = made.plan(p.Elem())
	case kind == reflect.Map && isPlainKey(made.plan(p.Key())):
		p.key, p.element = made.plan(p.Key()), made.plan(p.Elem())
	case kind == reflect.Struct && made.addFields(p, p.Type, 0):
	default:
		return reflect.Invalid
	}
	return p.Kind()
}

func isPlainKey(key *jsonPlan) bool {
	return key.writes == key.reads && (key.reads == reflect.String || key.reads == reflect.Int || key.reads == reflect.Uint)
}

// addFields returns false for a struct with a rare rule.
func (made *planner) addFields(p *jsonPlan, t reflect.Type, offset uintptr) bool {
	for field := range t.Fields() {
		tag, at := field.Tag.Get("json"), offset+field.Offset
		name, options, _ := strings.Cut(tag, ",")
		name = cmp.Or(name, field.Name)
		switch {
		case tag == "-":
		case field.Anonymous:
			if tag != "" || field.Type.Kind() != reflect.Struct || !made.addFields(p, field.Type, at) {
				return false
			}
		case !field.IsExported():
			if field.Type.Kind() == reflect.Chan {
				p.channels = append(p.channels, jsonField{jsonPlan: made.plan(field.Type), offset: at})
			}
		case (options != "" && options != "omitempty") || !isPlainName(name) || p.fieldNamed([]byte(name)) != nil:
			return false
		default:
			p.fields = append(p.fields, jsonField{made.plan(field.Type), at, name, `"` + name + `":`, options != "", len(p.fields) + 1})
		}
	}
	return true
}

func isPlainName(name string) bool {
	return strings.Trim(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-~") == ""
}

// fieldNamed looks up a name in any case.
func (p *jsonPlan) fieldNamed(name []byte) *jsonField {
	for i := range p.fields {
		if strings.EqualFold(p.fields[i].name, asString(name)) {
			return &p.fields[i]
		}
	}
	return nil
}
