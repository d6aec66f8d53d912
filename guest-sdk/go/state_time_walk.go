package glomers

// This file finds each time.Time in a state, also in map keys and in the private fields of a type that marshals itself.

import (
	"cmp"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A walk postpones what lies deeper than maxWalkDepth, so that a long linked list cannot exhaust the stack. The path of such a
// value keeps only its last keptSteps.
const maxWalkDepth, keptSteps = 64, 8

// keyStep ends the path of a map's key, which would otherwise be that of its value.
const keyStep = "(key)"

// pathStep is a map key if that is valid, and otherwise a JSON name or an index.
type pathStep struct {
	key   reflect.Value
	name  string
	index int
}

type timePath []pathStep

// texts is slow, so only the times that need their paths call it.
func (path timePath) texts() []string {
	texts := make([]string, len(path))
	for i, step := range path {
		if step.key.IsValid() {
			texts[i] = strings.ToValidUTF8(nameOfKey(step.key), "?")
		} else {
			texts[i] = cmp.Or(step.name, strconv.Itoa(step.index))
		}
	}
	return texts
}

// timePlan says how to walk the values of one type. A type that cannot hold a time has a nil plan.
type timePlan struct {
	isTime       bool
	key, element *timePlan
	fields       []timeField
}

type timeField struct {
	plan  *timePlan
	index int
	// The JSON name. It is empty for an embedded struct whose fields are members of the outer object.
	name string
}

// timeWalk is one walk through a state.
type timeWalk struct {
	visit     func(t *time.Time, path timePath)
	plans     map[reflect.Type]*timePlan
	entered   map[extent]bool
	path      timePath
	postponed []func()
	// The number of times that visit has changed.
	changes int
}

// extent identifies a pointer, a map or a slice.
type extent struct {
	reference
	length int
}

// walkTimes calls visit with each time, which it may change. The path is valid only during that call.
func walkTimes(state any, visit func(t *time.Time, path timePath)) {
	w := timeWalk{visit: visit, plans: map[reflect.Type]*timePlan{}, entered: map[extent]bool{}, path: timePath{{name: "state"}}}
	w.enterInterface(reflect.ValueOf(&state).Elem())
	for i := 0; i < len(w.postponed); i++ {
		w.postponed[i]()
	}
}

// isTime also accepts a type such as `type Deadline time.Time`.
func isTime(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && t.ConvertibleTo(reflect.TypeFor[time.Time]())
}

// mayBeSaved is true for more fields than isSaved, because a marshaling method can save any field.
func mayBeSaved(owner reflect.Type, field reflect.StructField) bool {
	return !isSkipped(field) || (!holdsNoData(field.Type) && marshalsItself(owner, true))
}

func reachesTime(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] {
		return false
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return reachesTime(t.Elem(), seen)
	case reflect.Map:
		return reachesTime(t.Key(), seen) || reachesTime(t.Elem(), seen)
	case reflect.Struct:
		return isTime(t) || slices.ContainsFunc(slices.Collect(t.Fields()), func(field reflect.StructField) bool {
			return mayBeSaved(t, field) && reachesTime(field.Type, seen)
		})
	}
	return t.Kind() == reflect.Interface
}

func (w *timeWalk) planOf(t reflect.Type) *timePlan {
	if plan, isKnown := w.plans[t]; isKnown {
		return plan
	}
	if !reachesTime(t, map[reflect.Type]bool{}) {
		w.plans[t] = nil
		return nil
	}
	plan := &timePlan{isTime: isTime(t)}
	w.plans[t] = plan
	switch kind := t.Kind(); {
	case plan.isTime, kind == reflect.Interface:
	case kind == reflect.Map:
		plan.key, plan.element = w.planOf(t.Key()), w.planOf(t.Elem())
	case kind == reflect.Struct:
		for field := range t.Fields() {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			if name == "-" || (name == "" && !isEmbeddedStruct(field)) {
				name = field.Name
			}
			if mayBeSaved(t, field) && w.planOf(field.Type) != nil {
				plan.fields = append(plan.fields, timeField{w.planOf(field.Type), field.Index[0], name})
			}
		}
	default:
		plan.element = w.planOf(t.Elem())
	}
	return plan
}

// enter walks a value that can be set.
func (w *timeWalk) enter(v reflect.Value, plan *timePlan) {
	switch kind := v.Kind(); {
	case plan == nil:
	case plan.isTime:
		t := (*time.Time)(v.Addr().UnsafePointer())
		before := *t
		if w.visit(t, w.path); *t != before {
			w.changes++
		}
	case kind == reflect.Struct:
		w.enterFields(v, plan)
	case kind == reflect.Interface:
		w.enterInterface(v)
	case kind == reflect.Array:
		w.enterContents(v, plan)
	case v.IsNil() || w.isRepeated(v):
	case len(w.path) > maxWalkDepth:
		// The walk may reuse the variable that holds this reference.
		target, path := reflect.ValueOf(v.Interface()), slices.Clone(w.path[len(w.path)-keptSteps:])
		w.postponed = append(w.postponed, func() {
			w.path = path
			w.enterContents(target, plan)
		})
	default:
		w.enterContents(v, plan)
	}
}

func (w *timeWalk) enterAt(step pathStep, v reflect.Value, plan *timePlan) {
	w.path = append(w.path, step)
	w.enter(v, plan)
	w.path = w.path[:len(w.path)-1]
}

func (w *timeWalk) isRepeated(v reflect.Value) bool {
	key := extent{reference: reference{v.Type(), v.UnsafePointer()}}
	if v.Kind() == reflect.Slice {
		key.length = v.Len()
	}
	isRepeated := w.entered[key]
	w.entered[key] = true
	return isRepeated
}

func (w *timeWalk) enterFields(v reflect.Value, plan *timePlan) {
	for _, field := range plan.fields {
		value := v.Field(field.index)
		if !value.CanSet() {
			value = reflect.NewAt(value.Type(), value.Addr().UnsafePointer()).Elem()
		}
		if field.name == "" {
			w.enter(value, field.plan)
		} else {
			w.enterAt(pathStep{name: field.name}, value, field.plan)
		}
	}
}

func (w *timeWalk) enterInterface(v reflect.Value) {
	if v.IsNil() || w.planOf(v.Elem().Type()) == nil {
		return
	}
	content, before := reflect.New(v.Elem().Type()).Elem(), w.changes
	content.Set(v.Elem())
	if w.enter(content, w.planOf(content.Type())); w.changes > before {
		v.Set(content)
	}
}

func (w *timeWalk) enterContents(v reflect.Value, plan *timePlan) {
	switch v.Kind() {
	case reflect.Pointer:
		w.enter(v.Elem(), plan.element)
	case reflect.Map:
		w.enterEntries(v, plan)
	default:
		for i := range v.Len() {
			w.enterAt(pathStep{index: i}, v.Index(i), plan.element)
		}
	}
}

// enterEntries walks copies, because the entries of a map are not addressable. It assigns only those that have changed: any
// assignment can reorder a map, which saving must not do.
func (w *timeWalk) enterEntries(v reflect.Value, plan *timePlan) {
	key, element := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
	// An iteration could meet a key that is added meanwhile.
	var moves [][3]reflect.Value
	for entry := v.MapRange(); entry.Next(); {
		key.SetIterKey(entry)
		element.SetIterValue(entry)
		w.path = append(w.path, pathStep{key: entry.Key()})
		before := w.changes
		if w.enter(element, plan.element); w.changes > before {
			v.SetMapIndex(key, element)
		}
		before = w.changes
		if w.enterAt(pathStep{name: keyStep}, key, plan.key); w.changes > before {
			moves = append(moves, [3]reflect.Value{entry.Key(), reflect.ValueOf(key.Interface()), v.MapIndex(entry.Key())})
		}
		w.path = w.path[:len(w.path)-1]
	}
	for _, move := range moves {
		from, to, value := move[0], move[1], move[2]
		v.SetMapIndex(from, reflect.Value{})
		v.SetMapIndex(to, value)
	}
}
