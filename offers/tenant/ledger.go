package tenant

import (
	"fmt"
)

// Account identifies a consumer of resources in a Ledger.
type Account struct {
	Scheduler string
	Path      string // of the service or job
	Run       string // of a job
	// Revocable marks a run that takes whatever quota is left. It would keep other work waiting for good (I13), so it
	// counts only against other such runs.
	Revocable bool
}

// Locker is sync.Locker. The caller supplies it, because this package has no side effects.
type Locker interface {
	Lock()
	Unlock()
}

// Ledger adds up the resources that several schedulers use in each group. It also counts groups without a quota, so
// that a new quota covers the tasks that already run. It is safe for concurrent use. A nil Ledger limits nothing.
type Ledger struct {
	mu        Locker
	loading   map[string]bool // the schedulers whose usage is not known yet
	accounts  map[Account]Amounts
	groups    map[string]Amounts
	revocable map[string]Amounts // part of groups

	frameworks map[string]Usage // of other frameworks, by the ID of a group with settings; not part of groups
}

// NewLedger returns a Ledger that grants nothing under a quota until each of the schedulers has called Load.
func NewLedger(mu Locker, schedulers ...string) *Ledger {
	l := &Ledger{
		mu: mu, loading: map[string]bool{}, accounts: map[Account]Amounts{},
		groups: map[string]Amounts{}, revocable: map[string]Amounts{},
	}
	for _, name := range schedulers {
		l.loading[name] = true
	}
	return l
}

// Load replaces all accounts of a scheduler.
func (l *Ledger) Load(scheduler string, usage map[Account]Amounts) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for a, used := range l.accounts {
		if a.Scheduler == scheduler {
			l.add(a, used.Times(-1))
		}
	}
	for a, used := range usage {
		l.add(a, used)
	}
	delete(l.loading, scheduler)
}

// Set records what an account uses, even if that exceeds a quota.
func (l *Ledger) Set(a Account, used Amounts) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.add(a, used.Sub(l.accounts[a]))
}

// Used returns what a group and its subgroups use.
func (l *Ledger) Used(group string) Amounts {
	if l == nil {
		return Amounts{}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.usage(group).Total()
}

// UsedWithoutRevocable is like Used, but omits the revocable accounts.
func (l *Ledger) UsedWithoutRevocable(group string) Amounts {
	if l == nil {
		return Amounts{}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.usage(group).Ordinary
}

// Check returns the reason why one of the quotas does not allow more non-revocable usage, if it does not.
func (l *Ledger) Check(quotas Quotas, more Amounts) error {
	for _, group := range quotas {
		if err := group.CheckQuota(l.UsedWithoutRevocable(group.ID), more); err != nil {
			return err
		}
	}
	return nil
}

// Charge adds to an account. If one of its quotas does not allow that, it returns the reason.
func (l *Ledger) Charge(quotas Quotas, a Account, more Amounts) error {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	wanted := Usage{Ordinary: more}
	if a.Revocable {
		wanted = Usage{Revocable: more}
	}
	for _, group := range quotas {
		if err := group.CheckUsage(l.usage(group.ID), wanted); err != nil {
			return err
		}
	}
	l.add(a, more)
	return nil
}

// Master is the name of the scheduler that calls Exchange instead of Load.
const Master = "master"

// Exchange lets the master launch the tasks of other frameworks. decide can look up the usage of a group's services and
// jobs, which cannot change until it returns the usage of each group's frameworks.
func (l *Ledger) Exchange(decide func(builtIn func(group string) Usage) map[string]Usage) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.loading, Master)
	l.frameworks = decide(l.builtInUsage)
}

func (l *Ledger) builtInUsage(group string) Usage {
	return Usage{l.groups[group].Sub(l.revocable[group]), l.revocable[group], len(l.loading) > 0}
}

func (l *Ledger) usage(group string) Usage { return l.builtInUsage(group).Add(l.frameworks[group]) }

// CheckQuota returns an error if a resource would grow beyond the quota. It ignores resources that do not grow.
func (s Settings) CheckQuota(used, more Amounts) error {
	for n, name := range Resources {
		if limit, limited := s.Quota[name]; limited && more[n] > 0 && used[n]+more[n] > milli(limit) {
			return fmt.Errorf("the quota of group %s is too small: %s: %.12g of %.12g in use, %.12g more needed",
				s.ID, name, used.ByName()[name], limit, more.ByName()[name])
		}
	}
	return nil
}

func (l *Ledger) add(a Account, change Amounts) {
	addTo(l.accounts, a, change)
	for group := range ancestors(a.Path) {
		if addTo(l.groups, group, change); a.Revocable {
			addTo(l.revocable, group, change)
		}
	}
}

func addTo[K comparable](sums map[K]Amounts, key K, change Amounts) {
	if sums[key] = sums[key].Add(change); sums[key] == (Amounts{}) {
		delete(sums, key)
	}
}
