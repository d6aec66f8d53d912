package glomers

// This file reads from a goroutine's stack which code it runs, and what it waits for.

import (
	"fmt"
	"path"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"unsafe"
)

// stack lists program counters, innermost first.
type stack []uintptr

// site describes the goroutines that have one stack.
type site struct {
	name      string // empty for the SDK's own goroutines
	isHandler bool
	isCalling bool
	// Whether it waits for a channel or a lock of the plugin, and so may have leaked.
	isBlocked bool
	isLocking bool
	// Whether a goroutine has leaked here.
	hasLeaked bool
}

// sample is one goroutine. Those with the same stack and origin are interchangeable.
type sample struct {
	*site
	origin *label
}

// sites caches describeStack, because thousands of goroutines usually share a few stacks.
var sites map[string]*site

// sampleGoroutines reads one of the runtime's profiles. Garbage collection must be off, so that no other goroutine runs.
func sampleGoroutines(profile func([]stack, []*label) (int, bool)) []sample {
	if sites == nil {
		sites = map[string]*site{}
	}
	var stacks []stack
	var labels []*label
	count := runtime.NumGoroutine()
	for fits := false; !fits; {
		stacks, labels = make([]stack, count), make([]*label, count)
		count, fits = profile(stacks, labels)
	}
	samples := make([]sample, count)
	for i, counters := range stacks[:count] {
		key := unsafe.String((*byte)(unsafe.Pointer(unsafe.SliceData(counters))), len(counters)*int(unsafe.Sizeof(uintptr(0))))
		if sites[key] == nil {
			sites[key] = describeStack(counters)
		}
		samples[i] = sample{sites[key], labels[i].withoutJob()}
	}
	return samples
}

// libraries are the packages that start goroutines or make them wait. Their frames do not identify the plugin's code.
var libraries = []string{"runtime.", "runtime/", "internal/", "sync.", "time.", "context.", "iter.", "os/signal.", "golang.org/x/sync/"}

func describeStack(counters stack) *site {
	sdk := reflect.TypeFor[Node]().PkgPath() + "."
	found := &site{isBlocked: true}
	var own []runtime.Frame
	isMain := false
	frames := runtime.CallersFrames(counters)
	for hasMore := len(counters) > 0; hasMore; {
		var frame runtime.Frame
		frame, hasMore = frames.Next()
		switch frame.Function {
		case sdk + "(*Node).Run":
			isMain = true
		case sdk + "runHandler":
			found.isHandler = true
		case sdk + "await", sdk + "Disk.Sync":
			found.isCalling, found.isBlocked = true, false
		case sdk + "(*Node).Sleep", "time.Sleep":
			found.isBlocked = false
		case "sync.(*Mutex).Lock":
			found.isLocking = true
		}
		isIn := func(prefix string) bool { return strings.HasPrefix(frame.Function, prefix) }
		if !isIn(sdk) && !slices.ContainsFunc(libraries, isIn) && path.Ext(frame.File) == ".go" {
			own = append(own, frame)
		}
	}
	switch {
	case len(own) > 0 && !isMain:
		found.name = nameOfGoroutine(own)
	case found.isCalling:
		found.name = "a goroutine that makes a call"
	}
	return found
}

// nameOfGoroutine names a goroutine by its outermost function, so the name does not depend on who started it or where it
// waits. It skips a literal that begins with a call, such as `func() { s.resend(peer) }`, because each caller has its own.
func nameOfGoroutine(frames []runtime.Frame) string {
	last := len(frames) - 1
	for last > 0 && isLiteral(frames[last]) && frames[last].Line <= startLine(frames[last])+1 {
		last--
	}
	frame, kind := frames[last], "the function at"
	if isLiteral(frame) {
		kind = "the goroutine from"
	}
	return valid(fmt.Sprintf("%s %s:%d", kind, path.Base(frame.File), startLine(frame)))
}

// isLiteral recognizes the names that the compiler gives to function literals, such as main.main.func1.2.
func isLiteral(frame runtime.Frame) bool {
	return strings.HasSuffix(strings.TrimRight(frame.Function, ".0123456789"), ".func")
}

// startLine returns the line of a function's declaration. Only a private field has it for an inlined function.
func startLine(frame runtime.Frame) int {
	if field := reflect.ValueOf(frame).FieldByName("startLine"); field.CanInt() {
		return int(field.Int())
	}
	_, line := runtime.FuncForPC(frame.Entry).FileLine(frame.Entry)
	return line
}

// placeOf says where a function is declared. A method value has only a name.
func placeOf(code uintptr) string {
	function := runtime.FuncForPC(code)
	if function == nil {
		return "without a function"
	}
	if file, line := function.FileLine(code); path.Ext(file) == ".go" {
		return fmt.Sprintf("at %s:%d", path.Base(file), line)
	}
	return "in " + strings.TrimSuffix(function.Name(), "-fm")
}
