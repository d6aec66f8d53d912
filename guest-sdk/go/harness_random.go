//go:build !wasip1 && glomers_harness

package glomers

// This file seeds math/rand and math/rand/v2 with the node's name, so that a unit test repeats, and two nodes differ.

import (
	"hash/crc32"
	"math/rand"
	randv2 "math/rand/v2"
	"os"
	_ "unsafe" // for go:linkname
)

// Version 2 has no function that seeds its generator.
//
//go:linkname globalRandV2 math/rand/v2.globalRand
var globalRandV2 *randv2.Rand

// This runs before the plugin's package initializes its variables.
func init() {
	seed := crc32.ChecksumIEEE([]byte(os.Getenv("GLOMERS_TEST_NODE")))
	globalRandV2 = randv2.New(randv2.NewPCG(uint64(seed), 0))
	// Seed needs this setting. The plugin's own calls must still have no effect, as in a component.
	settings := os.Getenv("GODEBUG")
	_ = os.Setenv("GODEBUG", settings+",randseednop=0")
	rand.Seed(int64(seed))
	_ = os.Setenv("GODEBUG", settings)
}
