package services

import (
	"slices"
	"strconv"
	"strings"
)

// indexKeys is followed by the ID of an instance with volumes. The entry is a copy of the instance's index. A leader of
// release 0.2.0 drops the index when it rewrites the instance, but does not touch entries that it does not know.
const indexKeys = "index/"

func (s *Scheduler) storeIndexCopy(i *Instance) {
	if i.resident() && !i.Wipe {
		s.write(indexKeys+i.ID(), i.Index)
	}
}

func (s *Scheduler) deleteIndexCopy(i *Instance) {
	if i.resident() {
		s.write(indexKeys+i.ID(), nil)
	}
}

// loadIndexCopies restores the indexes that an earlier release has dropped, and updates the copies that an earlier
// release has not maintained.
func (s *Scheduler) loadIndexCopies(entries map[string][]byte) {
	needed := map[string]bool{}
	for _, sv := range s.services {
		all := slices.DeleteFunc(sv.sortedInstances(), func(i *Instance) bool { return !i.resident() })
		slices.SortFunc(all, compareSeniority)
		serving := 0
		for _, i := range all {
			key := indexKeys + i.ID()
			needed[key] = true
			switch index, err := strconv.Atoi(string(entries[key])); {
			case i.Index == noIndex && err == nil && sv.residentAt(index) == nil:
				// Spare was dropped too. An unused volume must not displace one that is in use.
				i.Index, i.Spare = index, i.Dormant && sv.Active != nil && serving >= sv.Active.Instances
				s.storeInstance(i)
			case i.Index != noIndex && (err != nil || index != i.Index):
				s.storeIndexCopy(i)
			}
			if !i.Spare {
				serving++
			}
		}
	}
	for key := range entries {
		if strings.HasPrefix(key, indexKeys) && !needed[key] {
			s.write(key, nil)
		}
	}
}
