package glomers

// This file exports the interface `tasks`, for the hosts and stored schedules that predate `handover`.

import (
	"fmt"
	"path"
	"reflect"
	"runtime"
	"slices"
	"unsafe"
)

type task struct {
	name        string
	isFromStart bool
}

// taskRecord is the contract's task as it lies in memory.
type taskRecord struct {
	name, length uint32
	isFromStart  bool
}

// listed is the result of the last onPending. The slices keep alive what it points to.
var listed struct {
	result  struct{ address, count uint32 }
	tasks   []task
	records []taskRecord
}

//go:wasmexport glomers:node/tasks@0.1.1#pending
func onPending() unsafe.Pointer {
	_, _ = unnoticed(func() ([]byte, error) {
		listed.tasks = pendingTasks()
		return nil, nil
	})
	listed.records = make([]taskRecord, len(listed.tasks), len(listed.tasks)+1)
	for i, task := range listed.tasks {
		listed.records[i] = taskRecord{addressOf(task.name), uint32(len(task.name)), task.isFromStart}
	}
	listed.result.address = uint32(uintptr(unsafe.Pointer(unsafe.SliceData(listed.records))))
	listed.result.count = uint32(len(listed.records))
	return unsafe.Pointer(&listed.result)
}

// otherGoroutines counts all but the one that handles events, main, standIn, idle workers and those in residents.running.
func otherGoroutines() int {
	return runtime.NumGoroutine() - 2 - coroutine.standIns - idleWorkers() - residents.running.Len()
}

// isAtRest reports whether nothing is in progress that a swap must wait for.
func isAtRest() bool {
	if waitingCallbacks() > 0 {
		return false
	}
	isAtRest := otherGoroutines() == 0
	if !isAtRest && len(residents.hooks) > 0 {
		_, _ = unnoticed(func() ([]byte, error) {
			isAwaited := func(found goroutine) bool { return !slices.Contains(residents.hooks, found.parent) }
			isAtRest = len(slices.DeleteFunc(pluginGoroutines(), isAwaited)) == otherGoroutines()
			return nil, nil
		})
	}
	return isAtRest
}

func pendingTasks() (tasks []task) {
	for entry := residents.running.Front(); entry != nil; entry = entry.Next() {
		resident := entry.Value.(resident)
		function := runtime.FuncForPC(reflect.ValueOf(resident.fn).Pointer())
		name := function.Name()
		if file, line := function.FileLine(function.Entry()); path.Ext(file) == ".go" {
			name = fmt.Sprintf("the function at %s:%d", path.Base(file), line)
		}
		tasks = append(tasks, task{valid(name), resident.isFromStart})
	}
	if others := otherGoroutines(); others > 0 {
		started := pluginGoroutines()
		for _, found := range started {
			isFromStart := slices.Contains(residents.hooks, found.parent)
			tasks = append(tasks, task{valid("the goroutine from " + found.place), isFromStart})
		}
		for range others - len(started) {
			tasks = append(tasks, task{name: "a handler"})
		}
	}
	for range waitingCallbacks() {
		tasks = append(tasks, task{name: "a callback of AfterFunc or RPC"})
	}
	return tasks
}
