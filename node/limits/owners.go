package limits

import (
	"maps"
	"slices"
	"strings"

	"muster/offers/acl"
)

// Ungrouped is the owner of everything outside the groups of deployers.
const Ungrouped = "/"

// Usage holds amounts by the path of an object, such as /shop/web. For a PerUser limit, the keys are users.
type Usage map[string]int64

func (u Usage) sum() (total int64) {
	for _, amount := range u {
		total += amount
	}
	return total
}

func (u Usage) sortedKeys() []string { return slices.Sorted(maps.Keys(u)) }

// Owners is the set of groups that have a deployer. It includes Ungrouped if a deployer has no group.
type Owners map[string]bool

func ownersOf(grants acl.Grants) Owners {
	owners := Owners{}
	for _, g := range grants {
		if g.Role == acl.Deployer {
			owners["/"+strings.TrimPrefix(g.Group, "/")] = true
		}
	}
	return owners
}

// Of returns the innermost owner that contains a path.
func (o Owners) Of(path string) string {
	for path != "" {
		if path = path[:max(strings.LastIndexByte(path, '/'), 0)]; o[path] {
			return path
		}
	}
	return Ungrouped
}

func (o Owners) sumByOwner(l Limit, u Usage) Usage {
	if l.PerUser {
		return u
	}
	sums := Usage{}
	for path, amount := range u {
		sums[o.Of(path)] += amount
	}
	return sums
}

func (l Limit) describeOwner(owner string) string {
	switch {
	case l.PerUser:
		return "user " + owner
	case owner == Ungrouped:
		return "the root group"
	}
	return "group " + owner
}

func (l Limit) remedyFor(owner string) string { return strings.ReplaceAll(l.Remedy, "$", owner) }
