package master

import (
	"muster/offers"
	"muster/offers/tenant"
)

// quotaExchange lets the core share the quotas of groups with the built-in schedulers, which run in other goroutines.
// The core sees their usage only as inputs, so a recording can be replayed.
type quotaExchange struct {
	ledger     *tenant.Ledger // nil if there are no built-in schedulers
	groupUsage func() map[string]tenant.Usage
	step       func(offers.Input)
	sent       map[string]tenant.Usage // the last BuiltInUsage of each group
	idle       bool                    // the ledger knows that no group has frameworks
}

// run brings the core's copy of the ledger up to date, passes it the inputs, and stores its usage. The built-in
// schedulers cannot take any quota in between.
func (x *quotaExchange) run(inputs ...offers.Input) {
	stepAll := func() {
		for _, in := range inputs {
			x.step(in)
		}
	}
	if x.ledger == nil || x.idle && len(x.groupUsage()) == 0 {
		stepAll()
		return
	}
	x.ledger.Exchange(func(builtIn func(string) tenant.Usage) map[string]tenant.Usage {
		for group := range x.groupUsage() {
			if last, known := x.sent[group]; !known || last != builtIn(group) {
				x.sent[group] = builtIn(group)
				x.step(offers.BuiltInUsage{Group: group, Usage: x.sent[group]})
			}
		}
		stepAll()
		usage := x.groupUsage()
		x.idle = len(usage) == 0
		return usage
	})
}
