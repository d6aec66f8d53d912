//go:build wasip1 && glomers_linkname

package glomers

// This file takes memory from the runtime while the host is passing arguments, when the guest must not allocate or grow its
// stack. Like runtime_known.go, it uses private variables of Go.

import "unsafe"

const pageBytes = 64 << 10

// memoryUsed is the end of the memory that the runtime has taken.
//
//go:linkname memoryUsed runtime.bloc
var memoryUsed uintptr

//go:linkname memorySize runtime.blocMax
var memorySize uintptr

//go:linkname growMemory runtime.growMemory
func growMemory(pages int32) int32

//go:linkname freePages runtime.sysFreeOS
func freePages(start unsafe.Pointer, size uintptr)

//go:nosplit
func wholePages(size uintptr) uintptr { return (size + pageBytes - 1) &^ (pageBytes - 1) }

// extendMemory returns a block outside the heap, or nil if the memory cannot grow.
//
//go:nosplit
func extendMemory(size uintptr) unsafe.Pointer {
	start, end := memoryUsed, memoryUsed+wholePages(size)
	if end > memorySize && growMemory(int32((end-memorySize)/pageBytes)) < 0 {
		return nil
	}
	memoryUsed, memorySize = end, max(memorySize, end)
	return unsafe.Add(nil, start)
}

// releaseMemory lets the heap use a block of extendMemory.
func releaseMemory(block unsafe.Pointer, size uintptr) { freePages(block, wholePages(size)) }
