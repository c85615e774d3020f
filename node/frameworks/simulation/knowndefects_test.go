package simulation

import (
	"flag"
	"slices"
	"strings"

	"muster/node/frameworks/services"
)

// This file keeps random histories away from defects of the scheduler that are known and not fixed. DESIGN.md lists
// them. Delete each rule together with its defect.

var knownDefects = flag.Bool("known-defects", false, "also generate and check what reaches the known defects")

// checksKnownDefects reports whether the checks that a known defect would break apply.
func (w *world) checksKnownDefects() bool { return w.scenario.has("known-defects") }

// avoidsWipe reports whether the users of a lost group volume might not start after its wipe.
func (w *world) avoidsWipe(v services.VolumeSet) bool {
	perNode := w.scenario.has("per-node")
	hasLeft := func(n *node) bool {
		_, recorded := n.groups.installed[keyOf(v.Volumes[0].ID)]
		return recorded && (n.name == v.Host || !perNode)
	}
	isResident := func(user string) bool {
		a := w.scheduler().App(user)
		return a != nil && a.IsResident()
	}
	mayFail := slices.ContainsFunc(w.nodes, hasLeft) || (perNode && slices.ContainsFunc(v.Users, isResident))
	return mayFail && !w.checksKnownDefects()
}

// avoidKnownDefects removes steps from a history with the volumes of a scope.
func (s scope) avoidKnownDefects(sc scenario) scenario {
	if *knownDefects || len(s.groups) == 0 {
		return sc
	}
	isRewind := slices.ContainsFunc(sc.steps, func(st step) bool { return st.op == "rewind" })

	var steps []step
	restored := false
	for _, st := range sc.steps {
		restored = restored || st.op == "recover" || st.op == "rewind"
		if st.op == "unmount" || (st.op == "partition" && isRewind) || (st.op == "attach-copy" && restored) {
			continue
		}
		if s.perNode && strings.HasSuffix(st.op, "-volume") && st.args[0] == "/shop/web" {
			st.args = []string{"/shop/db", st.args[1]}
		}
		if isRewind {
			st.body = strings.ReplaceAll(st.body, `"onLoss":"restore",`, "")
		}
		steps = append(steps, st)
	}
	sc.steps = steps
	return sc
}
