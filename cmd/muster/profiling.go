//go:build profiling

package main

import (
	"fmt"
	"os"

	"muster/telemetry/profiling"
)

// A daemon that is built with -tags profiling serves its profiles to the scale rig (deploy/bench/rig).
func init() {
	if len(os.Args) < 2 || os.Args[1] != "daemon" {
		return
	}
	if err := profiling.Serve(); err != nil {
		fmt.Fprintln(os.Stderr, "muster:", err)
		os.Exit(1)
	}
}
