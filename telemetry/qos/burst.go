package qos

import "time"

const (
	// burstHorizon is how long the batch class remembers a surplus, and how long it takes to be repaid for a burst. With
	// maxBurst, it must fit in the 30 s over which a batch task gets its request.
	burstHorizon = 20 * time.Second
	maxBurst     = 4 * time.Second
)

// burstAccount lets services use all CPUs for a few seconds, for example to collect garbage, without promoting the batch
// class. Like the lag, its amounts are in seconds of the class's entitlement.
type burstAccount struct {
	credit      time.Duration // recent surplus of the class that it could get again next to a busy service
	debt        time.Duration // shortfall that has not been added to the lag yet
	installment float64       // rate at which that happens
}

// earn accounts for a window in which the class had a surplus, or a shortfall if it is negative. Both are relative to its
// entitlement. A surplus counts only once the debt is repaid.
func (a *burstAccount) earn(surplus float64, window time.Duration) {
	if a.debt > 0 {
		surplus = min(surplus, 0)
	}
	change := surplus - a.credit.Seconds()/burstHorizon.Seconds()
	a.credit = min(max(a.credit+scaled(window, change), 0), maxBurst)
}

// lend defers as much of a shortfall as the credit covers, and returns the rest.
func (a *burstAccount) lend(shortfall time.Duration) time.Duration {
	lent := min(shortfall, a.credit)
	if lent > 0 {
		a.debt += lent
		a.installment = max(a.installment, a.debt.Seconds()/burstHorizon.Seconds())
	}
	return shortfall - lent
}

// collect removes the part of the debt that is due after a window, and returns it.
func (a *burstAccount) collect(window time.Duration) time.Duration {
	due := min(a.debt, scaled(window, a.installment))
	a.repay(due)
	return due
}

func (a *burstAccount) repay(amount time.Duration) {
	if a.debt = max(a.debt-amount, 0); a.debt == 0 {
		a.installment = 0
	}
}

func scaled(d time.Duration, factor float64) time.Duration { return time.Duration(factor * float64(d)) }
