package secrets

import (
	"cmp"
	"strings"
	"sync"

	"muster/node/feature"
	"muster/node/limits"
	"muster/node/secrets/catalog"
)

var itemLimits = map[catalog.Kind]*limits.Limit{catalog.Secret: limits.Secrets, catalog.Config: limits.Configs}

// usageIndex holds the usage of the limits, so that a change need not read the other items.
type usageIndex struct {
	mu     sync.Mutex
	term   *feature.Term    // in which the other fields are valid; nil if they are not
	sizes  map[string]int64 // the stored bytes of each item, by the key of its record
	totals map[*limits.Limit]groupTotals
}

// set records the size of an item, which is 0 if it does not exist.
func (x *usageIndex) set(kind catalog.Kind, name string, size int64) {
	key := recordKey(kind, name)
	previous := x.sizes[key]
	if size == 0 {
		delete(x.sizes, key)
	} else {
		x.sizes[key] = size
	}
	x.totals[itemLimits[kind]].add(name, min(size, 1)-min(previous, 1))
	x.totals[limits.SecretData].add(name, size-previous)
}

// groupTotals holds the usage of each group, including its subgroups. The key of the root group is "".
type groupTotals map[string]int64

func (totals groupTotals) add(name string, amount int64) {
	for group := name; group != ""; {
		group = group[:max(strings.LastIndexByte(group, '/'), 0)]
		totals[group] += amount
		if totals[group] == 0 {
			delete(totals, group)
		}
	}
}

// byOwner returns the usage of each owner, without that of the owners inside it. Each key is a path in its owner.
func (totals groupTotals) byOwner(owners limits.Owners) limits.Usage {
	usage := limits.Usage{"/": totals[""]}
	for owner := range owners {
		if amount := totals[owner]; amount != 0 {
			usage[owner+"/"] += amount
			usage[strings.TrimSuffix(owners.Of(owner), "/")+"/"] -= amount
		}
	}
	return usage
}

// storedSize returns the bytes of a record's versions.
func (s *Store) storedSize(r record) (size int64) {
	for _, id := range r.IDs {
		for _, part := range s.parts(id) {
			size += int64(len(part))
		}
	}
	return size
}

// readUsage calls read with the totals, which it must not retain. Only the first call of a term reads all records.
func (s *Store) readUsage(read func(totals map[*limits.Limit]groupTotals)) error {
	x := &s.usage
	x.mu.Lock()
	defer x.mu.Unlock()

	if term := s.cfg.Terms.Current(); x.term != term || term.Ended() {
		x.term = nil
		x.sizes = map[string]int64{}
		x.totals = map[*limits.Limit]groupTotals{limits.Secrets: {}, limits.Configs: {}, limits.SecretData: {}}
		for kind := range itemLimits {
			all, err := s.records(kind)
			if err != nil {
				return err
			}
			for _, r := range all {
				x.set(kind, r.Name, s.storedSize(r))
			}
		}
		x.term = term
	}
	read(x.totals)
	return nil
}

// updateUsage measures an item again after an attempt to change it.
func (s *Store) updateUsage(kind catalog.Kind, name string) {
	s.usage.mu.Lock()
	defer s.usage.mu.Unlock()
	if s.usage.term != nil {
		r, _ := s.record(kind, name) // a missing item has no versions, and the caller has read any other
		s.usage.set(kind, name, s.storedSize(r))
	}
}

// MeasureLimits adds the number and size of the secrets and configs.
func (s *Store) MeasureLimits(measured map[*limits.Limit]limits.Usage) error {
	owners := limits.Checker{Terms: s.cfg.Terms}.Owners()
	return s.readUsage(func(totals map[*limits.Limit]groupTotals) {
		for l, t := range totals {
			measured[l] = t.byOwner(owners)
		}
	})
}

// checkLimits returns an error if next may not replace old, which has no versions if the item is new.
func (s *Store) checkLimits(old, next record, r catalog.SetRequest) error {
	if old.IDs[next.Current] != "" {
		return nil // it adds no version
	}

	exists := len(old.IDs) > 0
	checker := limits.Checker{Terms: s.cfg.Terms}
	check := func(l *limits.Limit, growth int64) (rejection error) {
		change := limits.Change{Growth: limits.Usage{next.Name: growth}, Deployer: r.ByDeployer, Update: exists}
		err := s.readUsage(func(totals map[*limits.Limit]groupTotals) {
			change.UsedAtMost = totals[l][""]
			rejection = checker.Check(l, change, func() limits.Usage { return totals[l].byOwner(checker.Owners()) })
		})
		return cmp.Or(err, rejection)
	}
	if !exists {
		if err := check(itemLimits[next.Kind], 1); err != nil {
			return err
		}
	}
	added := max(int64(r.Files.Size()), 1) // the names of empty files need space too
	return check(limits.SecretData, added+s.storedSize(next)-s.storedSize(old))
}
