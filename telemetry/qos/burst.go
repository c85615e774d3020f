package qos

import (
	"math"
	"time"
)

const (
	// burstHorizon is how long the batch class remembers a surplus, and how long it takes to be repaid for a burst. With
	// maxBurst, it must fit in the 30 s over which a batch task gets its request.
	burstHorizon = 20 * time.Second
	maxBurst     = 4 * time.Second
	maxDebt      = 8 * time.Second
)

// burstAccount lets services use all CPUs for a few seconds, for example to collect garbage, without promoting the batch
// class. Its amounts are in seconds of the class's entitlement, like the lag, and its rates are relative to it.
type burstAccount struct {
	credit      time.Duration // recent surplus of the class that it could get again next to busy services
	debt        time.Duration // shortfall that has not been added to the lag yet
	installment float64       // rate at which that happens
	earning     float64       // highest rate at which the credit grows
	requests    float64       // of all tasks, in the last window
}

// review starts a window. It reduces the credit to what the busy batch tasks could catch up on.
func (a *burstAccount) review(l *Sample, d cpuDemand, busy []NonRevocable) {
	perCPU := d.entitlement(l)
	entitled, usable := 0., math.Inf(1)
	for _, t := range busy {
		own := perCPU * t.Request
		entitled += own
		// A task counts on only half of the further CPUs that it could use, because the last ones are hard to get. Its
		// demand is unknown while it hardly runs.
		if t.CPUs > min(own, 1)/2 {
			usable = min(usable, max(max(t.demand(l.Window), 1)/own-1, 0)/2)
		}
	}
	a.earning = sanitize(min((l.Capacity-d.serviceRequests)/entitled-1, usable))

	a.credit -= scaled(a.credit, min(l.Window.Seconds()/burstHorizon.Seconds(), 1))
	a.credit = min(a.credit, scaled(burstHorizon, min(usable, 1)))
	requests := d.serviceRequests + d.batchRequests
	if requests > a.requests { // the CPUs that earned the credit may be taken now
		a.credit = 0
	}
	a.requests = requests
}

// deposit accounts for a window's surplus.
func (a *burstAccount) deposit(surplus, window time.Duration) {
	earned := min(a.repay(surplus), scaled(window, a.earning))
	a.credit = min(a.credit+earned, maxBurst)
}

// lend defers as much of a shortfall as the credit covers, and returns the rest.
func (a *burstAccount) lend(shortfall time.Duration) time.Duration {
	lent := min(shortfall, a.credit)
	a.credit -= lent
	a.postpone(lent)
	return shortfall - lent
}

// postpone adds a shortfall to the debt.
func (a *burstAccount) postpone(shortfall time.Duration) {
	a.debt = min(a.debt+shortfall, maxDebt)
	a.installment = max(a.installment, a.debt.Seconds()/burstHorizon.Seconds())
}

// collect removes the part of the debt that is due after a window, and returns it.
func (a *burstAccount) collect(window time.Duration) time.Duration {
	due := scaled(window, a.installment)
	return due - a.repay(due)
}

// repay reduces the debt by up to an amount, and returns the rest.
func (a *burstAccount) repay(amount time.Duration) time.Duration {
	paid := min(amount, a.debt)
	if a.debt -= paid; a.debt == 0 {
		a.installment = 0
	}
	return amount - paid
}

func scaled(d time.Duration, factor float64) time.Duration { return time.Duration(factor * float64(d)) }
