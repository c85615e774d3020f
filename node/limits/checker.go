package limits

import (
	"fmt"
	"net/http"
	"slices"

	"muster/node/feature"
	"muster/offers/acl"
	"muster/offers/registry"
)

// Checker applies the limits on the leader. The zero value describes a cluster without users.
type Checker struct {
	Terms    *feature.Terms
	DiskSize func() (int64, error) // in bytes; if it is nil, limits in DiskPercent are not enforced
}

// Change is the effect of a request on one limit.
type Change struct {
	Growth   Usage // may be negative
	Deployer bool  // the caller is a deployer, and therefore cannot use the reserve
	Update   bool  // the request only changes existing objects

	UsedAtMost int64 // an upper bound of the cluster's usage that is cheaper than measuring it; 0 if there is none
}

// Owners returns the groups that have a share.
func (c Checker) Owners() Owners {
	var users map[string][]byte
	if c.Terms != nil {
		c.Terms.Read(func(s *registry.State) { users = s.Entries(acl.UsersStore) })
	}
	return ownersOf(acl.Grants{}.With(users))
}

// resolve returns a limit in the unit of its usage.
func (c Checker) resolve(row *Limit) (l Limit, err error) {
	if l = *row; l.Unit == DiskPercent {
		var size int64
		if c.DiskSize != nil {
			size, err = c.DiskSize()
		}
		l.Unit, l.Share, l.Total = Bytes, size/100*l.Share, size/100*l.Total
	}
	return l, err
}

func nearlyReaches(used, limit int64) bool { return limit > 0 && used*5 >= limit*4 }

// Check returns an error that wraps registry.ErrFull if a change exceeds a limit. It calls measure only if it needs the
// current usage.
//
// A change that adds nothing is always accepted. An update may exceed the share while the total is not nearly reached,
// so a group that is over its share can still deploy fixes, but cannot take the last fifth from the others.
func (c Checker) Check(row *Limit, change Change, measure func() Usage) error {
	grows := slices.ContainsFunc(change.Growth.sortedKeys(), func(path string) bool { return change.Growth[path] > 0 })
	if !grows || (!change.Deployer && row.Reserve == 0) {
		return nil
	}
	l, err := c.resolve(row)
	if err != nil {
		return err
	}
	if change.UsedAtMost > 0 && l.fitsOneShare(change.UsedAtMost, change.Growth) {
		return nil
	}
	usage := measure()
	if l.fitsOneShare(usage.sum(), change.Growth) {
		return nil
	}
	owners := c.Owners()
	used, growth := owners.sumByOwner(l, usage), owners.sumByOwner(l, change.Growth)
	total := used.sum() + growth.sum()
	if !change.Deployer {
		l.Share, l.Total = 0, l.Total+l.Reserve
	} else if change.Update && !nearlyReaches(total, l.Total) {
		return nil
	}
	for _, owner := range growth.sortedKeys() {
		if next := used[owner] + growth[owner]; growth[owner] > 0 && l.Share > 0 && next > l.Share {
			return l.errFull(l.describeOwner(owner), next, l.Share, l.remedyFor(owner))
		}
	}
	if growth.sum() > 0 && l.Total > 0 && total > l.Total {
		return l.errFull("the cluster", total, l.Total, "`muster status` shows admins the largest consumer")
	}
	return nil
}

// fitsOneShare reports whether a change is within the limit even if all usage has one owner.
func (l Limit) fitsOneShare(used int64, growth Usage) bool {
	for _, amount := range growth {
		used += max(amount, 0)
	}
	return used <= l.Share
}

func (l Limit) errFull(who string, amount, limit int64, remedy string) error {
	return feature.Errorf(http.StatusInsufficientStorage, "%w: %s: %s would use %s of %s: %s",
		registry.ErrFull, l.Name, who, l.Unit.format(amount), l.Unit.format(limit), remedy)
}

// Warning describes a total or a share that is at least 80% used. It converts to problems.Limit.
type Warning struct {
	Name, Cause, Remedy string
	Group               string // set for a group's share
}

// Warnings returns the warnings of the measured limits.
func (c Checker) Warnings(measured map[*Limit]Usage) (all []Warning, _ error) {
	owners := c.Owners()
	for _, row := range Table {
		l, err := c.resolve(row)
		if err != nil {
			return nil, err
		}
		used, largest := owners.sumByOwner(l, measured[row]), ""
		for _, owner := range used.sortedKeys() {
			if used[owner] > used[largest] {
				largest = owner
			}
			if (l.PerUser || owners[owner]) && nearlyReaches(used[owner], l.Share) {
				all = append(all, l.shareWarning(owner, used[owner]))
			}
		}
		if nearlyReaches(used.sum(), l.Total) {
			cause := fmt.Sprintf("the cluster uses %s of %s", l.Unit.format(used.sum()), l.Unit.format(l.Total))
			if l.Kind != AdminOnly && l.Kind != Aggregate {
				cause += fmt.Sprintf("; %s uses the most, %s", l.describeOwner(largest), l.Unit.format(used[largest]))
			}
			all = append(all, Warning{Name: l.Name, Cause: cause, Remedy: l.remedyFor(largest)})
		}
	}
	return all, nil
}

func (l Limit) shareWarning(owner string, used int64) Warning {
	who := l.describeOwner(owner)
	w := Warning{
		Name: l.Name + " of " + who, Remedy: l.remedyFor(owner),
		Cause: fmt.Sprintf("%s uses %s of its share of %s", who, l.Unit.format(used), l.Unit.format(l.Share)),
	}
	if !l.PerUser {
		w.Group = owner
	}
	return w
}
