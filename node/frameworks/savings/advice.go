package savings

import (
	"cmp"
	"slices"
	"strings"

	"muster/node/frameworks/definition"
	"muster/offers/extension/tasklabel"
	"muster/telemetry/workload"
)

// Advice is what follows from a workload's history.
type Advice struct {
	HistorySeconds float64         `json:"historySeconds"`
	PeakMem        float64         `json:"peakMem"` // of any instance, in MiB
	OOMKills       float64         `json:"oomKills"`
	Recommended    *Recommendation `json:"recommended,omitempty"` // nil until there is enough history

	ShortOf []string `json:"shortOf,omitempty"` // the requests that are too small: "cpus", "mem"
	Notes   []string `json:"notes,omitempty"`   // sentences that explain where the advice differs from the usage
}

// Recommendation holds values for a definition's cpus and mem that fit the measured usage.
type Recommendation struct {
	workload.Resources
	// Limits holds the values for resourceLimits. It is empty for a pod.
	Limits  *definition.Limits `json:"resourceLimits,omitempty"`
	Seconds float64            `json:"basedOnSeconds"`
}

// Advise evaluates the history of the workload with the given ID and definition.
func Advise(id string, def *definition.App, s workload.Summary, required MinHistory) Advice {
	a := Advice{HistorySeconds: s.ObservedSeconds, PeakMem: s.PeakMem, OOMKills: s.OOMKills}
	if !IsService(id) { // a nightly job would need months to run for a day
		a.HistorySeconds = float64(s.To - s.From)
	}

	// Batch work is meant to wait for other tasks, so only its own limit can make it short of CPUs.
	waited, batch := s.WaitedForCPUs(), def.CPUClass == tasklabel.BatchClass
	if batch {
		s.WaitedSeconds = 0
	}
	a.reportShortages(def, s.Day)
	if s.PeakMem == 0 || a.HistorySeconds < required.Any.Seconds() {
		return a
	}
	var target workload.Resources
	if def.Autoscale != nil {
		target = workload.Resources{CPUs: def.Autoscale.CPU, Mem: def.Autoscale.Mem}
	}
	r := s.Resize(workload.Resources{CPUs: def.CPUs, Mem: def.Mem}, target)
	if def.Revocable && s.WaitedForCPUs() { // it is meant to wait, and a larger request would not change that
		r.CPUs = max(def.CPUs, s.Recommend(target).CPUs)
	}
	if batch && waited { // on a busy node, it gets only its request
		r.CPUs = max(def.CPUs, r.CPUs)
	}
	if r.CPUs < def.CPUs && usesVariable(def, "MARATHON_APP_RESOURCE_CPUS") {
		r.CPUs = def.CPUs
		a.note("cpus is not lowered, because the command uses MARATHON_APP_RESOURCE_CPUS.")
	}
	if r.Mem < def.Mem && usesVariable(def, "MARATHON_APP_RESOURCE_MEM") {
		r.Mem = def.Mem
		a.note("mem is not lowered, because the command uses MARATHON_APP_RESOURCE_MEM.")
	}
	if r.Mem < def.Mem && a.HistorySeconds < required.ToLowerMem.Seconds() {
		r.Mem = def.Mem
		a.note("mem is lowered only after a week of history, unless a minimum is specified.")
	}
	a.Recommended = &Recommendation{Resources: r, Limits: limitsFor(def, s.Day, r), Seconds: a.HistorySeconds}
	return a
}

func (a *Advice) note(sentence string) { a.Notes = append(a.Notes, sentence) }

func (a *Advice) reportShortages(def *definition.App, d workload.Day) {
	if d.WaitedForCPUs() && !def.Revocable {
		a.note("It has waited for CPUs, which counts as demand.")
		if d.ShortOfCPUs(def.CPUs) {
			a.ShortOf = append(a.ShortOf, "cpus")
		}
	}
	if d.RereadMem > 0 {
		a.note("It has reread files from disk for lack of memory, which counts as demand.")
	}
	if d.ShortOfMem(def.Mem) {
		a.ShortOf = append(a.ShortOf, "mem")
	}
}

// usesVariable reports whether a command refers to an environment variable. It cannot see into scripts.
func usesVariable(def *definition.App, name string) bool {
	mentions := func(text string) bool { return strings.Contains(text, name) }
	return mentions(def.Cmd) || slices.ContainsFunc(def.Args, mentions)
}

// limitsFor returns limits that allow the new requests, and that are never lower than those in effect. Runtimes such as
// the JVM size their heap and their thread pools by the limits, so a lower one can break a service that fits in it.
func limitsFor(def *definition.App, d workload.Day, to workload.Resources) *definition.Limits {
	if def.Pod != nil { // its limits are those of its containers
		return &definition.Limits{}
	}
	limits := *cmp.Or(def.ResourceLimits, &definition.Limits{})
	if limits.CPUs == nil && to.CPUs < def.CPUs && d.CappedCPUs > 0 {
		limits.CPUs = new(definition.Limit(def.CPUs))
	}
	if limits.Mem == nil && to.Mem < def.Mem {
		limits.Mem = new(definition.Limit(def.Mem))
	}
	return &definition.Limits{CPUs: atLeast(limits.CPUs, to.CPUs), Mem: atLeast(limits.Mem, to.Mem)}
}

func atLeast(limit *definition.Limit, request float64) *definition.Limit {
	if limit == nil || *limit == definition.Unlimited {
		return limit
	}
	return new(max(*limit, definition.Limit(request)))
}
