//go:build !glomers_timers

package glomers

// This file replaces deferral_wasip1.go if the runtime is not patched. A swap then stops the monotonic clock instead.

func updateDeferral() {}

func expireContexts() {}
