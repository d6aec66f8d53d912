package glomers

import (
	"fmt"
	"path"
	"runtime"
	"slices"
)

// unlabelledJobs are the open jobs on a runtime without labels, where a goroutine's own job is unknown.
var unlabelledJobs []uint64

// Uninterrupted runs one job so that a hot swap does not end it halfway, unless the swap is forced.
//
// While a swap waits, the job does not begin, and the swap may end the goroutine here. So take the job's data from the state
// inside the function. Jobs nest, and a panic ends its job.
func (n *Node) Uninterrupted(job func()) {
	outer := currentLabel()
	if timer := contractWaitForJob(enclosingJob(outer), outer.handledRequest()); timer != 0 {
		admitted := newWait[struct{}]()
		timers.expect(timer, admitted.end)
		admitted.begin()
	}
	_, file, line, _ := runtime.Caller(1)
	place := fmt.Sprintf("at %s:%d", path.Base(file), line)
	if path.Ext(file) != ".go" { // A go statement has called this method.
		place = placeOf(codeOf(job))
	}
	id := contractBeginJob(valid("the job " + place))
	defer contractEndJob(id)
	defer setLabel(outer)
	if setLabel(&label{job: id, origin: outer.withoutJob()}); currentLabel() == nil && id != 0 {
		unlabelledJobs = append(unlabelledJobs, id)
		defer func() {
			unlabelledJobs = slices.DeleteFunc(unlabelledJobs, func(open uint64) bool { return open == id })
		}()
	}
	job()
}

// enclosingJob returns the job of a goroutine with this label, or 0. Without labels, any open job may be waiting for it.
func enclosingJob(l *label) uint64 {
	if l != nil {
		return l.job
	}
	if len(unlabelledJobs) > 0 {
		return unlabelledJobs[0]
	}
	return 0
}

// withoutJob returns the label that a goroutine had before it began its jobs.
func (l *label) withoutJob() *label {
	if l != nil && l.job != 0 {
		return l.origin
	}
	return l
}

// handledRequest returns the request from whose handler a goroutine descends, or 0.
func (l *label) handledRequest() uint64 {
	if origin := l.withoutJob(); origin != nil {
		return origin.request
	}
	return 0
}
