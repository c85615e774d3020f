package projects

import (
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/secrets/catalog"
	"muster/offers/extension/composelabel"
	"muster/offers/extension/tasklabel"
)

// Cluster is the state of a project's group at one time. It includes the services and jobs of other owners.
type Cluster struct {
	Services map[string]*Service
	Jobs     map[string]*Job
	// Stopping has the deleted services, and the jobs with finished runs, whose containers have yet to exit.
	Stopping map[string]bool
	Lookup   catalog.Lookup
}

// Service is the state of one service.
type Service struct {
	App    *definition.App
	Images tasklabel.ImagePins

	Tasks          []Task
	Started, Ready int // instances of the current configuration
	Serving        int // ready instances of any configuration
	Exits          services.Exits
	FileAgents     []string // the agents that have the files of its containers
	LastFailure    *Failure // of the current configuration

	Verdict *services.Verdict
	Canary  *services.CanaryStatus

	Changing    bool // it is part of a deployment, which may only wait for other services
	RolledOut   bool // all reachable instances are ready and up to date
	Misplaced   bool // an instance violates the constraints
	Served      bool // an instance of the current configuration has been ready
	Unplaceable bool // no node could ever run it

	Progress   string // for users
	Wait       string // why no node accepts an instance, or ""
	Quarantine string
}

// Task is a task of a service.
type Task struct {
	ID          string
	Staged      string // a definition.Timestamp
	Unreachable bool
	Unhealthy   bool   // it runs the current configuration, and has not passed its checks
	Cause       string // of that
}

// Job is the state of one job.
type Job struct {
	*jobs.Job
	Schedules []jobs.Schedule
	Active    []Run
	Last      *Run // the run that has finished last
}

// Run is a run of a job.
type Run struct {
	ID        string
	Task      string // the last one that was launched, or ""
	Running   bool
	Succeeded bool
	Message   string // why it waits or has failed
	Obstacle  *placement.Obstacle
}

func (j *Job) isCompleted() bool { return len(j.Active) == 0 && j.Last != nil && j.Last.Succeeded }

func (j *Job) lastRunID() string {
	if j.Last == nil {
		return ""
	}
	return j.Last.ID
}

// labels returns the labels of a service or job, or nil if it does not exist.
func (c Cluster) labels(id string) map[string]string {
	if sv := c.Services[id]; sv != nil {
		return sv.App.Labels
	}
	if j := c.Jobs[id]; j != nil {
		return j.Labels
	}
	return nil
}

func (c Cluster) has(id string) bool { return c.Services[id] != nil || c.Jobs[id] != nil }

// name returns the name that a service or job has in its Compose file.
func (c Cluster) name(id string) string { return c.labels(id)[composelabel.Service] }

// owned returns the sorted IDs of a project's services and jobs, including its one-off containers.
func (c Cluster) owned(project string) []string {
	ids := slices.AppendSeq(slices.Collect(maps.Keys(c.Services)), maps.Keys(c.Jobs))
	slices.Sort(ids)
	return slices.DeleteFunc(ids, func(id string) bool { return c.labels(id)[composelabel.Project] != project })
}

// members returns the sorted IDs of a project's services and jobs, without one-off containers and retired ones.
func (c Cluster) members(project string) []string {
	return slices.DeleteFunc(c.owned(project), func(id string) bool { return c.isOneOff(id) || isRetired(c.labels(id)) })
}

func (c Cluster) isOneOff(id string) bool {
	sv := c.Services[id]
	return IsOneOff(id, c.labels(id), sv != nil && sv.App.IsResident())
}

// IsOneOff reports whether `muster compose run` has created a service or job. Those are deleted without further checks,
// so a service with a persistent volume is never one, whatever its labels are.
func IsOneOff(id string, labels map[string]string, isResident bool) bool {
	return strings.HasSuffix(id, "-"+labels[composelabel.OneOff]) && !isResident
}

func (c Cluster) hasData(id string) bool {
	sv := c.Services[id]
	return HasData(c.labels(id), sv != nil && sv.App.IsResident())
}

// HasData reports whether a service or job locates volumes or host paths. It is then retired instead of deleted.
func HasData(labels map[string]string, isResident bool) bool {
	return labels[composelabel.Volumes] != "" || labels[composelabel.HostPaths] != "" || isResident
}

// The fingerprints that are not digests.
const (
	absent   = "absent" // the service does not exist
	changing = ""       // a step is being applied, and its result is not known yet
)

// fingerprint identifies a service's containers. Scaling and new versions of secrets do not change it.
func (c Cluster) fingerprint(id string) string {
	if sv := c.Services[id]; sv != nil {
		return sv.App.ContainerDigest()
	}
	return absent
}

// Item is one version of a secret or config that belongs to a project.
type Item struct {
	Kind    catalog.Kind `json:"kind"`
	Name    string       `json:"name"`
	Version int          `json:"version"`
	// Created tells the version from one of an item that was deleted and created again. The leader sets it.
	Created time.Time `json:"created,omitzero"`
}

// Key returns KIND:NAME.
func (i Item) Key() string { return string(i.Kind) + ":" + i.Name }

// itemsOf returns the project's own items that a service or job uses, once each and without their versions.
func itemsOf(labels map[string]string) (items []Item) {
	prefix, seen := Group(labels[composelabel.Project])+"/", map[string]bool{}
	for key := range strings.SplitSeq(labels[composelabel.Items], ",") {
		if kind, name, _ := strings.Cut(key, ":"); strings.HasPrefix(name, prefix) && !seen[key] {
			seen[key] = true
			items = append(items, Item{Kind: catalog.Kind(kind), Name: name})
		}
	}
	return items
}

// at returns an item with the given version, or with its current one for 0.
func (c Cluster) at(i Item, version int) Item {
	stored, _ := c.Lookup(i.Kind, i.Name) // a missing item has no versions
	if version == 0 {
		version = stored.Current
	}
	v, _ := stored.Version(version)
	return Item{Kind: i.Kind, Name: i.Name, Version: version, Created: v.Created}
}

// isStored reports whether the cluster has a version of an item.
func (c Cluster) isStored(i Item) bool {
	return !i.Created.IsZero() && c.at(i, i.Version).Created.Equal(i.Created)
}

func (c Cluster) isCurrent(i Item) bool { return c.at(i, 0).Version == i.Version }

// hasOutdatedItems reports whether a service has a version of one of the project's items that is not current.
func (c Cluster) hasOutdatedItems(id string) bool {
	sv := c.Services[id]
	return sv != nil && slices.ContainsFunc(itemsOf(sv.App.Labels), func(item Item) bool {
		item.Version = resolvedVersion(sv.App, item)
		return item.Version != 0 && !c.isCurrent(item)
	})
}
