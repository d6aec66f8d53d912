package glomers

// This file finds the values that a state reaches in two ways. JSON has no references, so a successor gets two copies, and a
// change through one of them is missing from the other.

import (
	"fmt"
	"reflect"
	"slices"
	"time"
	"unsafe"
)

// maxSharingWarnings limits the pairs of paths that are named.
const maxSharingWarnings = 8

// maxStateDepth is the nesting that encoding/json can read. It ends the walk through a slice that contains itself.
const maxStateDepth = 10000

// position is a hash of the fields, indices and keys that lead to a value. It is much cheaper than their text.
type position uint64

func (p position) at(step uint64) position {
	mixed := (uint64(p) + step + 1) * 0x9e3779b97f4a7c15
	return position(mixed ^ mixed>>29)
}

func (p position) atKey(key reflect.Value) position {
	if key.CanInt() {
		return p.at(uint64(key.Int()))
	}
	for _, letter := range []byte(nameOfKey(key)) {
		p = p.at(uint64(letter))
	}
	return p
}

// sharing maps each position of a shared value to the first one.
type sharing map[position]position

// recordSharing notes what main and init have shared. A successor repeats that and decodes in place, so it splits none of it.
func (n *Node) recordSharing() {
	if n == nil || n.initialSharing != nil {
		return
	}
	n.initialSharing = new(sharing)
	findShared(n.state, func(first, second occurrence) {
		// A new map draws a random number, which only findShared may do.
		if *n.initialSharing == nil {
			*n.initialSharing = sharing{}
		}
		(*n.initialSharing)[first.position], (*n.initialSharing)[second.position] = first.position, first.position
	})
}

func (s *sharing) joins(first, second position) bool {
	if s == nil {
		return false
	}
	group, isShared := (*s)[first]
	return isShared && (*s)[second] == group
}

// sharingWarnings names the values that a swap would split.
func (n *Node) sharingWarnings() (warnings []string) {
	if n == nil {
		return nil
	}
	var named [][2]*statePath
	findShared(n.state, func(first, second occurrence) {
		pair := [2]*statePath{first.path, second.path}
		if len(named) < maxSharingWarnings && !slices.Contains(named, pair) && !n.initialSharing.joins(first.position, second.position) {
			named = append(named, pair)
			one, other := first.path.String(), second.path.String()
			if one, other = min(one, other), max(one, other); one == other {
				other = "another " + other
			}
			warnings = append(warnings, fmt.Sprintf("%s and %s refer to the same value, which a swap splits into copies: keep it "+
				"in one place and refer to it by a key, or tag one field `json:\"-\"` and set it in Node.OnStart", one, other))
		}
	})
	slices.Sort(warnings)
	return slices.Compact(warnings)
}

// statePath is a path such as state.Segments[*].Next, which all elements of a collection have in common.
type statePath struct {
	parent   *statePath
	step     string
	depth    int
	children []*statePath
}

func (p *statePath) child(step string) *statePath {
	for _, child := range p.children {
		if child.step == step {
			return child
		}
	}
	p.children = append(p.children, &statePath{parent: p, step: step, depth: p.depth + 1})
	return p.children[len(p.children)-1]
}

func (p *statePath) String() string {
	if p == nil {
		return ""
	}
	return p.parent.String() + p.step
}

type occurrence struct {
	path     *statePath
	position position
}

// sharingPlan says how to search the values of one type.
type sharingPlan struct {
	// The fields of a struct, or the element of a pointer or a collection.
	members []sharingMember
	// Whether a pointer in the state can refer to such a value, which may also be a field or an element.
	isTarget bool
	// Whether the type is a pointer, a map or an interface.
	isReference bool
	// The first occurrence of each target by its address, and of each map by its identity.
	seen map[unsafe.Pointer]occurrence
}

type sharingMember struct {
	*sharingPlan
	index int
	step  string
}

// sharingSearch is one walk through a state.
type sharingSearch struct {
	plans     map[reflect.Type]*sharingPlan
	found     func(first, second occurrence)
	isTooDeep bool
}

// findShared calls found for each further occurrence of a value, and does not enter that occurrence.
func findShared(state any, found func(first, second occurrence)) {
	if state == nil {
		return
	}
	quietly(func() {
		defer func() { _ = recover() }() // An unusual value must not prevent a swap.
		search := sharingSearch{plans: map[reflect.Type]*sharingPlan{}, found: found}
		search.enter(reflect.ValueOf(state), search.planOf(reflect.TypeOf(state)), occurrence{path: &statePath{step: "state"}})
	})
}

// hasIdentity reports whether a program can tell a value of this type from its copy.
func hasIdentity(t reflect.Type) bool {
	return !holdsNoData(t) && t != reflect.TypeFor[time.Time]() && t != reflect.TypeFor[time.Location]() && t != reflect.TypeFor[Message]()
}

func (s *sharingSearch) planOf(t reflect.Type) *sharingPlan {
	if known := s.plans[t]; known != nil {
		return known
	}
	kind := t.Kind()
	plan := &sharingPlan{isReference: kind == reflect.Pointer || kind == reflect.Map || kind == reflect.Interface}
	s.plans[t] = plan
	switch {
	case !hasIdentity(pointee(t)):
		plan.isReference = false
	case kind == reflect.Pointer:
		plan.members = []sharingMember{{sharingPlan: s.planOf(t.Elem())}}
		plan.members[0].isTarget = true
	case marshalsItself(t, true) || unmarshalsItself(t):
		// Its methods decide what its contents become.
	case kind == reflect.Map, kind == reflect.Slice, kind == reflect.Array:
		plan.members = []sharingMember{{sharingPlan: s.planOf(t.Elem()), step: "[*]"}}
	case kind == reflect.Struct:
		for field := range t.Fields() {
			if isSaved(field) {
				plan.members = append(plan.members, sharingMember{s.planOf(field.Type), field.Index[0], "." + field.Name})
			}
		}
	}
	return plan
}

// canShare reports whether such a value can be shared, or contain one that is. After some levels it assumes so, because the type
// may be recursive.
func (plan *sharingPlan) canShare(levels int) bool {
	if plan.isTarget || plan.isReference || levels == 0 {
		return true
	}
	return slices.ContainsFunc(plan.members, func(member sharingMember) bool { return member.canShare(levels - 1) })
}

func (s *sharingSearch) isRepeated(address unsafe.Pointer, plan *sharingPlan, here occurrence) bool {
	if first, isSeen := plan.seen[address]; isSeen {
		s.found(first, here)
		return true
	}
	if plan.seen == nil {
		plan.seen = map[unsafe.Pointer]occurrence{}
	}
	plan.seen[address] = here
	return false
}

func (s *sharingSearch) enter(v reflect.Value, plan *sharingPlan, here occurrence) {
	s.isTooDeep = s.isTooDeep || here.path.depth > maxStateDepth
	if s.isTooDeep || (plan.isTarget && v.CanAddr() && s.isRepeated(unsafe.Pointer(v.UnsafeAddr()), plan, here)) {
		return
	}
	if plan.isReference && (v.IsNil() || (v.Kind() == reflect.Map && s.isRepeated(v.UnsafePointer(), plan, here))) {
		return
	}
	if plan.isReference && v.Kind() == reflect.Interface {
		s.enter(v.Elem(), s.planOf(v.Elem().Type()), here)
	}
	const levels = 8
	for _, member := range plan.members {
		if member.canShare(levels) {
			s.enterMember(v, member, here)
		}
	}
}

func (s *sharingSearch) enterMember(v reflect.Value, member sharingMember, here occurrence) {
	if v.Kind() == reflect.Pointer {
		s.enter(v.Elem(), member.sharingPlan, here)
		return
	}
	path := here.path.child(member.step)
	switch v.Kind() {
	case reflect.Struct:
		s.enter(v.Field(member.index), member.sharingPlan, occurrence{path, here.position.at(uint64(member.index))})
	case reflect.Map:
		for entry := v.MapRange(); entry.Next(); {
			s.enter(entry.Value(), member.sharingPlan, occurrence{path, here.position.atKey(entry.Key())})
		}
	default:
		for i := range v.Len() {
			s.enter(v.Index(i), member.sharingPlan, occurrence{path, here.position.at(uint64(i))})
		}
	}
}
