package migrate

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/offers/registry"
)

// storedInstance holds the fields of a service's instance that the steps read.
type storedInstance struct {
	Service, Task, Version, Config string

	Index   *int
	Volumes []struct{}

	Staged, Killed, Unreachable   time.Time
	Dormant, Spare, Wipe, Failing bool
}

func (i *storedInstance) id() string     { return placement.InstanceOfTask(i.Task) }
func (i *storedInstance) resident() bool { return len(i.Volumes) > 0 }
func (i *storedInstance) hasIndex() bool { return i.Index != nil && *i.Index != instance.NoIndex }

// isReleased reports whether an instance has left its service, and waits for its volumes to be wiped.
func (i *storedInstance) isReleased() bool { return i.Dormant && i.Wipe }

// compareSeniority orders running instances first, oldest first. Instances without a task follow, most recently used
// first, so that a long-unused volume never replaces one that was in use.
func compareSeniority(a, b *storedInstance) int {
	rank := func(i *storedInstance) int {
		switch {
		case i.Dormant:
			return 2
		case !i.Killed.IsZero():
			return 1
		}
		return 0
	}
	age := a.Staged.Compare(b.Staged)
	if a.Dormant {
		age = -age
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), age, cmp.Compare(a.Task, b.Task))
}

// assignInstanceIndexes gives an index to each instance that was stored before 0.3.0, without restarting it.
//
// Releases up to 0.7.0 also store a copy of each index that has volumes, because a leader of 0.2.0 dropped the field
// during their upgrade. The step uses those copies and deletes them. A leader of 0.7.0 writes them again.
func assignInstanceIndexes(s *registry.State) []*registry.Entry {
	e := newEntryEdits(s, servicesStore)
	byService := map[string][]*storedInstance{}
	for task, i := range decodeEntries[storedInstance](e.stored, "instance/") {
		if i.isReleased() {
			if i.Index == nil {
				e.set("instance/"+task, "index", instance.NoIndex)
			}
		} else if i.Task == task {
			byService[i.Service] = append(byService[i.Service], &i)
		}
	}

	for id, all := range byService {
		if !slices.ContainsFunc(all, lacksIndex) {
			continue
		}
		slices.SortFunc(all, compareSeniority)
		x := indexAssignment{entryEdits: e, active: activeDefinition(e.stored["service"+id]), instances: all}
		x.restoreCopies()
		x.assignToCurrent()
		x.assignToOutgoing()
	}

	for key := range e.stored {
		if strings.HasPrefix(key, "index/") {
			e.changed[key] = nil
		}
	}
	return e.entries()
}

func lacksIndex(i *storedInstance) bool { return !i.hasIndex() }

// activeDefinition returns the definition that is in effect, or nil if there is none or it cannot be read.
func activeDefinition(record []byte) *definition.App {
	var r struct {
		App, Active *definition.App
		Same        bool
	}
	if json.Unmarshal(record, &r) != nil {
		return nil
	}
	if r.Same {
		return r.App
	}
	return r.Active
}

// indexAssignment assigns the indexes of one service.
type indexAssignment struct {
	entryEdits
	active    *definition.App   // may be nil
	instances []*storedInstance // by seniority
}

func (x indexAssignment) setIndex(i *storedInstance, index int) {
	i.Index = &index
	x.set("instance/"+i.Task, "index", index)
}

func (x indexAssignment) restoreCopies() {
	taken := map[int]bool{}
	for _, i := range x.instances {
		if i.resident() && i.hasIndex() {
			taken[*i.Index] = true
		}
	}

	serving := 0
	for _, i := range x.instances {
		if !i.resident() {
			continue
		}
		if index, err := strconv.Atoi(string(x.stored["index/"+i.id()])); err == nil && !i.hasIndex() && !taken[index] {
			x.setIndex(i, index)
			taken[index] = true
			// The field spare was dropped too. An unused volume must not displace one that is in use.
			i.Spare = i.Dormant && x.active != nil && serving >= x.active.Instances
			x.set("instance/"+i.Task, "spare", i.Spare)
		}
		if !i.Spare {
			serving++
		}
	}
}

// isOutgoing reports whether an instance is being replaced. Without volumes, it may share its replacement's index.
func (x indexAssignment) isOutgoing(i *storedInstance) bool {
	current := x.active != nil && i.Config == x.active.VersionInfo.LastConfigChange
	stopping := !i.Dormant && !i.Killed.IsZero()
	return !i.resident() && (!current || i.Failing || stopping || !i.Unreachable.IsZero())
}

// usedIndexes returns the indexes of the instances that stay, and of those that are outgoing.
func (x indexAssignment) usedIndexes() (current, outgoing map[int]bool) {
	current, outgoing = map[int]bool{}, map[int]bool{}
	for _, i := range x.instances {
		if i.hasIndex() && x.isOutgoing(i) {
			outgoing[*i.Index] = true
		} else if i.hasIndex() {
			current[*i.Index] = true
		}
	}
	return current, outgoing
}

// assignToCurrent gives the lowest free indexes to the instances that stay.
func (x indexAssignment) assignToCurrent() {
	used, _ := x.usedIndexes()
	next := 0
	for _, i := range x.instances {
		if i.hasIndex() || x.isOutgoing(i) {
			continue
		}
		for used[next] {
			next++
		}
		x.assign(i, next)
		next++
	}
}

// assignToOutgoing first uses the indexes whose replacements have not started, then those whose replacements have, and
// then indexes beyond the service's count.
func (x indexAssignment) assignToOutgoing() {
	current, outgoing := x.usedIndexes()
	wanted := 0
	if x.active != nil {
		wanted = x.active.Instances
	}
	var free, shared []int
	for index := range wanted {
		if outgoing[index] {
			continue
		}
		if !current[index] {
			free = append(free, index)
		} else if !x.active.IsResident() {
			shared = append(shared, index)
		}
	}

	free = append(free, shared...)
	beyond := wanted
	for _, i := range x.instances {
		if i.hasIndex() {
			continue
		}
		for ; len(free) == 0; beyond++ {
			if !current[beyond] && !outgoing[beyond] {
				free = append(free, beyond)
			}
		}
		x.assign(i, free[0])
		free = free[1:]
	}
}

// assign also marks an instance as ready if its version has no readiness check. Those releases did not restart
// instances when one was added, so they never report a result.
func (x indexAssignment) assign(i *storedInstance, index int) {
	x.setIndex(i, index)
	var version struct{ ReadinessChecks []json.RawMessage }
	if json.Unmarshal(x.stored["version/"+i.Version+i.Service], &version) == nil && len(version.ReadinessChecks) == 0 {
		x.set("instance/"+i.Task, "ready", true)
	}
}
