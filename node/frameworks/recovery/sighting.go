package recovery

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"

	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/node/volumes/backups"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
)

// A Sighting is the stored record of an instance as its node has reported it after a recovery. An instance with volumes
// has none only if it was created after the recovery.
type Sighting struct {
	*instance.Instance         // Index is NoIndex if it is unknown
	Peer               string  `json:"peer"`
	Generation         uint64  `json:"generation,omitempty"` // of the volumes; 0 stands for the first
	History            string  `json:"history,omitempty"`    // the lineage's origin; "" if the volumes have none yet
	Verdict            Verdict `json:"verdict"`
	InUse              bool    `json:"inUse,omitempty"`   // a task was running, or a user has chosen these volumes
	Unused             bool    `json:"unused,omitempty"`  // no task has used the volumes, which may still be the only copy
	Adopted            bool    `json:"adopted,omitempty"` // it differs from the recovered state, and no user has dismissed that

	Displaced bool `json:"displaced,omitempty"` // a user chose other volumes before the node had reported
	Unmatched bool `json:"unmatched,omitempty"` // see RunsUnmatched
	InPool    bool `json:"inPool,omitempty"`    // the pool of its unmatched node has been selected once

	Images      tasklabel.ImagePins `json:"images,omitempty"`      // of the latest reported task
	CheckImages bool                `json:"checkImages,omitempty"` // its next launch must not downgrade Images
}

// Verdict tells whether a sighting has been accounted for. For one with volumes, only package storage sets it.
type Verdict string

// The verdicts.
const (
	Unreported Verdict = "unreported" // only the recovered state has the instance
	Undecided  Verdict = "undecided"  // it may or may not be current; its tasks are left alone
	Decided    Verdict = "decided"    // it is an ordinary instance, or an ordinary orphan
)

var layerIDPattern = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// NewSighting describes an instance in a node's inventory.
func (r *State) NewSighting(inventory placement.Inventory, reported placement.ReportedInstance) *Sighting {
	node := inventory.Node
	i := &instance.Instance{
		Service: placement.ServiceOf(reported.Instance), Index: reported.Index,
		Task: placement.TaskID(reported.Instance, reported.Incarnation),
		// A new agent has no ID yet. The instance gets it from the offer that contains its volumes.
		Agent: cmp.Or(node.Agent, "unregistered"), Host: node.Host, Region: node.Region, Zone: node.Zone,
		Role: reported.Role, Ports: reported.Ports, Volumes: reported.Volumes,
		State: mesos.TaskState_TASK_STAGING.String(), Staged: r.Time, Dormant: !reported.Running,
	}
	if layerIDPattern.MatchString(reported.Layer) {
		i.Layer = reported.Layer
	}
	var generation uint64
	if reported.Generation > 1 {
		generation = reported.Generation
	}
	for _, task := range reported.Tasks {
		if task != i.Task {
			name := strings.TrimSuffix(strings.TrimPrefix(task, i.ID()+"."), "."+strconv.Itoa(reported.Incarnation))
			i.Members = append(i.Members, instance.Member{Name: name, Task: task, State: i.State})
		}
	}
	return &Sighting{
		Instance: i, Generation: generation, Peer: inventory.Peer, Verdict: Undecided, InUse: reported.Running,
		History: backups.LineageOrigin(reported.Lineage),
		Unused:  reported.Lineage != "" && reported.Generation == 0 && !reported.Running,
	}
}

// RunsUnmatched reports whether an instance, which may be nil, runs an adopted task on a node that has not matched yet.
func (f *Sighting) RunsUnmatched(i *instance.Instance) bool {
	return f != nil && f.Unmatched && i != nil && i.Task == f.Task && !i.Dormant && !i.Spare
}

// IsOn reports whether a sighting, which may be nil, is from an agent.
func (f *Sighting) IsOn(agent string) bool { return f != nil && f.Agent == agent }
