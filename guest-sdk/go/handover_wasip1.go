package glomers

// This file exports the interface `handover`.

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"unsafe"
)

//go:wasmexport glomers:node/handover@0.1.1#snapshot
func onSnapshot() (result unsafe.Pointer) {
	quietly(func() { result = saveResult(running.snapshot()) })
	return result
}

// workRecord is the memory layout of the interface's `work`.
type workRecord struct {
	name, length           uint32
	isFromStart, isCalling bool
	hasRequest, request    uint64
}

// listedWork is the result of the last onPendingWork. The slices keep alive what it points to.
var listedWork struct {
	result  struct{ address, count uint32 }
	items   []workItem
	records []workRecord
}

//go:wasmexport glomers:node/handover@0.1.1#pending
func onPendingWork() unsafe.Pointer {
	quietly(func() {
		items := withInitWork(pendingWork())
		records := make([]workRecord, len(items), len(items)+1)
		for i, item := range items {
			records[i] = workRecord{addressOf(item.name), uint32(len(item.name)), item.isFromStart, item.isCalling, 0, item.request}
			if item.hasRequest {
				records[i].hasRequest = 1
			}
		}
		listedWork.items, listedWork.records = items, records
		if running.hasStarted && slices.ContainsFunc(items, func(item workItem) bool { return !item.isFromStart }) {
			leaks.remaining = leakSearches
		}
	})
	listedWork.result.address = uint32(uintptr(unsafe.Pointer(unsafe.SliceData(listedWork.records))))
	listedWork.result.count = uint32(len(listedWork.records))
	return unsafe.Pointer(&listedWork.result)
}

//go:wasmexport glomers:node/handover@0.1.1#prepare
func onPrepare(id string, idsAt, idCount, settingsAt, settingCount uint32, withInit bool) unsafe.Pointer {
	id = strings.Clone(id)
	ids := textsAt(idsAt, idCount)
	pairs := textsAt(settingsAt, 2*settingCount)
	clearArena()
	slog.SetDefault(slog.New(hostLog{}))
	return stepResult(prepareSuccessor(id, ids, pairs, withInit))
}

//go:wasmexport glomers:node/handover@0.1.1#restore
func onRestore(version, savedAt, savedLength uint32) unsafe.Pointer {
	saved := stateAt(savedAt, savedLength)
	clearArena()
	running.recordSharing()
	recordVariables(asPrepared)
	defer recordVariables(asRestored)
	if isExclusive {
		return stepResult(running.restore(int(version), saved))
	}
	err := errors.New("its conversion waits for an event")
	go func() { err = running.restore(int(version), saved) }()
	settle()
	return stepResult(err)
}

//go:wasmexport glomers:node/handover@0.1.1#start
func onStart() unsafe.Pointer {
	// The host calls this again if the swap is forced.
	if loss := successor.loss; loss != "" {
		successor.loss = ""
		return startFailure("loss: " + loss)
	}
	running.startBackground()
	endExclusive()
	settle()
	recordVariables(asStarted)
	return stepResult(nil)
}

// A panic always traps, so probation changes nothing.
//
//go:wasmexport glomers:node/handover@0.1.1#set-probation
func onSetProbation(bool) {}

func stepResult(err error) unsafe.Pointer {
	if err != nil {
		return startFailure(err.Error())
	}
	started.isError = 0
	return unsafe.Pointer(&started)
}
