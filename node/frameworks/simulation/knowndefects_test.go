package simulation

import (
	"flag"
	"slices"
	"strings"
)

// This file keeps random histories away from defects of the scheduler that are known and not fixed. DESIGN.md lists
// them. Delete each rule together with its defect.

var knownDefects = flag.Bool("known-defects", false, "also generate and check what reaches the known defects")

// checksKnownDefects reports whether the checks that a known defect would break apply.
func (w *world) checksKnownDefects() bool { return w.scenario.has("known-defects") }

// avoidKnownDefects removes steps from a history with the volumes of a scope.
func (s scope) avoidKnownDefects(sc scenario) scenario {
	if *knownDefects || len(s.groups) == 0 {
		return sc
	}
	isRewind := slices.ContainsFunc(sc.steps, func(st step) bool { return st.op == "rewind" })

	var steps []step
	saved := false
	for _, st := range sc.steps {
		saved = saved || st.op == "snapshot"
		if st.op == "partition" && isRewind {
			continue
		}
		if saved {
			st.body = strings.ReplaceAll(st.body, `"onLoss":"restore",`, "")
		}

		steps = append(steps, st)
		if st.op == "run" && !saved {
			steps = append(steps, parseStep("wait 2s"))
		}
	}
	sc.steps = steps
	return sc
}
