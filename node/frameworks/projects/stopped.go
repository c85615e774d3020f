package projects

import (
	"encoding/json"
	"maps"
	"strconv"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/jobs"
	"muster/offers/extension/composelabel"
)

// A stopped service has a definition without instances. Its labels say why, because the service scheduler decides from
// them whether the containers keep their files.

// stopMode tells what remains of a stopped service.
type stopMode string

const (
	suspend   stopMode = "suspend"    // its files and ports; `start` resumes it
	forUpdate stopMode = "for-update" // its files; the next release starts it
	retire    stopMode = "retire"     // only its volumes
)

// The values of composelabel.Stopped.
const (
	retiredLabel   = "true"
	forUpdateLabel = "restarting"
)

func isRetired(labels map[string]string) bool { return labels[composelabel.Stopped] == retiredLabel }

// Suspension holds the fields that `start` restores. It is stored in composelabel.Suspended.
type Suspension struct {
	Instances int                   `json:"instances"`
	Mode      string                `json:"mode,omitempty"`
	Autoscale *definition.Autoscale `json:"autoscale,omitempty"`
	Rollout   *definition.Rollout   `json:"rollout,omitempty"`
	Agents    []string              `json:"agents,omitempty"` // those that have the containers' files
}

// SuspensionOf returns false unless a service is still as `stop` has left it.
func SuspensionOf(a *definition.App) (s Suspension, isSuspended bool) {
	if a.Instances > 0 || a.CountIsManaged() {
		return s, false
	}
	return s, json.Unmarshal([]byte(a.Labels[composelabel.Suspended]), &s) == nil
}

// Suspended returns a definition that runs nothing until it is resumed.
func Suspended(a *definition.App, fileAgents []string) *definition.App {
	next := a.Stopped()
	next.Labels = maps.Clone(a.Labels)
	if _, isSuspended := SuspensionOf(a); !isSuspended {
		s := Suspension{a.Instances, a.Replication, a.Autoscale, a.UpgradeStrategy.Rollout, fileAgents}
		next.Labels[composelabel.Suspended] = string(encode(s))
	}
	return next
}

// Resumed reverses Suspended. It returns any other definition unchanged.
func Resumed(a *definition.App) *definition.App {
	s, isSuspended := SuspensionOf(a)
	if !isSuspended {
		return a
	}
	next := a.WithCount(s.Instances)
	next.Replication = s.Mode
	next.Autoscale = s.Autoscale
	next.UpgradeStrategy.Rollout = s.Rollout
	next.Labels = maps.Clone(a.Labels)
	delete(next.Labels, composelabel.Suspended)
	delete(next.Labels, composelabel.StopTimeout)
	return next
}

// stopped returns the definition that stops a service. timeout is in seconds, or nil for its own grace period.
func stopped(sv *Service, mode stopMode, timeout *int) *definition.App {
	next := withoutContainers(sv.App)
	switch mode {
	case suspend:
		next = Suspended(sv.App, sv.FileAgents)
	case forUpdate:
		next.Labels[composelabel.Stopped] = forUpdateLabel
	case retire:
		next.Labels[composelabel.Stopped] = retiredLabel
	}

	delete(next.Labels, composelabel.StopTimeout)
	if timeout != nil {
		next.Labels[composelabel.StopTimeout] = strconv.Itoa(*timeout)
	}
	return next
}

// withoutContainers returns a definition that runs nothing and occupies no port, but keeps the service's volumes.
func withoutContainers(a *definition.App) *definition.App {
	next := a.Stopped()
	next.Publish = nil
	next.Expose = nil
	next.Backup = nil
	next.Labels = maps.Clone(a.Labels)
	return next
}

// retiredJob returns a definition that has no schedule, and that the next release replaces.
func retiredJob(j *jobs.Job) member {
	next := *j
	next.Labels = maps.Clone(j.Labels)
	next.Labels[composelabel.Stopped] = retiredLabel
	delete(next.Labels, composelabel.Digest)
	return member{Job: &next}
}
