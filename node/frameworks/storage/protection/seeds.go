package protection

import (
	"cmp"
	"slices"
	"time"

	"muster/node/frameworks/placement"
)

// RelatedCopy is a set of volumes that has had the data of an index.
type RelatedCopy struct {
	placement.Reservation
	Time time.Time // of its data; zero if unknown
}

// maxSeeds limits the size of a request.
const maxSeeds = 4

// ChooseSeeds returns the copies from which the first pass to a target may start, newest first. The target's node copies
// the first one that has the source's lineage, and then receives only the differences.
func ChooseSeeds(related []RelatedCopy, target placement.Reservation) (seeds []placement.Reservation) {
	related = slices.DeleteFunc(slices.Clone(related), func(c RelatedCopy) bool {
		return c.Host != target.Host || c.Instance == target.Instance // maintenance changes a node's agent ID
	})
	slices.SortFunc(related, func(a, b RelatedCopy) int {
		return cmp.Or(b.Time.Compare(a.Time), cmp.Compare(a.Instance, b.Instance))
	})
	for _, c := range related[:min(len(related), maxSeeds)] {
		seeds = append(seeds, c.Reservation)
	}
	return seeds
}

// DeletedCopies remembers the last deleted copies of an index, which their nodes keep in the trash for a while.
type DeletedCopies []RelatedCopy

// With returns the list with another copy.
func (all DeletedCopies) With(c RelatedCopy) DeletedCopies {
	return append(all[max(0, len(all)+1-maxSeeds):], c)
}
