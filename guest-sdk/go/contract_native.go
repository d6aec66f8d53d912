//go:build !wasip1

package glomers

import "fmt"

// Nothing swaps a program's own tests, so a job simply runs.

func contractWaitForJob(within, request uint64) uint64 { return 0 }
func contractBeginJob(name string) uint64              { return 0 }
func contractEndJob(job uint64)                        {}

// A broken assertion ends a program's own tests.

func contractDeclare(kind int32, name string) {}

func contractCheck(kind int32, name string, holds bool, details string) {
	if claim(kind) == unreachable || !holds {
		reportBroken(fmt.Sprintf("glomers: broken assertion: %s (%s)", name, details))
	}
}
