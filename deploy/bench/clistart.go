package main

import (
	"context"
	"fmt"
	"os/exec"
	"syscall"
)

// commandStart counts the page faults of `muster version`. They grow with the code that runs and the memory that it
// allocates, but unlike CPU time, they do not depend on the machine's load.
func commandStart(ctx context.Context, m *machine) (o outcome, _ error) {
	const runs, warm = 20, 2
	var cpu []float64
	for i := range warm + runs {
		cmd := exec.CommandContext(ctx, m.muster, "version")
		if out, err := cmd.CombinedOutput(); err != nil {
			return o, fmt.Errorf("muster version: %w: %s", err, out)
		}
		if state := cmd.ProcessState; i >= warm {
			o.samples = append(o.samples, float64(state.SysUsage().(*syscall.Rusage).Minflt))
			cpu = append(cpu, ms(state.UserTime()+state.SystemTime()))
		}
	}
	o.notes = []string{"CPU time: " + quantity(median(cpu), "ms")}
	return o, nil
}
