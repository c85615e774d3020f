package storage

import (
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/recovery"
	"muster/offers/tenant"
)

// Scheduler is the scheduler that runs a Catalog.
type Scheduler interface {
	// Settle applies the pending events, so that a request sees the current state. Tick acts on what it has changed.
	Settle(now time.Time)
	Tick(now time.Time)

	// StoreSighting stores a node's report whose verdict has changed, and polls its tasks.
	StoreSighting(f *recovery.Sighting)

	// MissingImage returns why the images for a service or a group volume are not on a node, or two empty strings.
	MissingImage(id string, n *placement.Node) (obstacle, remedy string)

	// CountOrphans enters the orphaned volumes in the quota ledger.
	CountOrphans(machines []placement.Machine)

	// ReplaceHost corrects the VolumeHosts of a group's services when a volume's data has left a host. to is "" if the data
	// is gone.
	ReplaceHost(group, volume, from, to string)
}

// Service is a service as the catalog sees it: the owner of a Volume, and possibly a user of group volumes. The catalog
// calls it in the middle of a change, so its methods make no request to the catalog.
type Service interface {
	Definitions
	Instances
	Slots
	Tasks
	Placement
	VolumeHosts
	Wakeups
}

// Definitions tells what a service is meant to be.
type Definitions interface {
	// Latest returns nil if the service is being deleted, and InEffect if no deployment has reached it.
	Latest() *definition.App
	InEffect() *definition.App
	// OfInstance returns the definition that an instance runs.
	OfInstance(i *instance.Instance) *definition.App
	// ForMove returns the definition for which the new volumes of an index are reserved.
	ForMove(index int) *definition.App
	IsQuarantined() bool
	// WasGlobal reports whether the service is global, or was before it was stopped.
	WasGlobal() bool
}

// Instances reads a service's instances. Each result is sorted, or is the same for the same history.
type Instances interface {
	AllInstances() []*instance.Instance
	InstancesAt(index int) []*instance.Instance
	InstancesOn(agent string) []*instance.Instance
	UnusedIndex() int
}

// Slots changes the instances that have a service's live copies.
type Slots interface {
	// Add indexes an instance, and Store stores it. Remove undoes both.
	Add(i *instance.Instance)
	Store(i *instance.Instance)
	Remove(i *instance.Instance)
	// KeepIndex lets a new instance take the index of a removed one. neverRan tells that its first launch has failed.
	KeepIndex(removed *instance.Instance, neverRan bool)
	// Inherit prepares next to replace the instances of an index, and removes those without volumes. previous has the
	// index's live copy, and may be nil.
	Inherit(next, previous *instance.Instance, index int)
	// Retire gives an instance another index, makes it a spare, and stops it.
	Retire(now time.Time, i *instance.Instance, index int)
	// Adopt makes a sighting the instance of an index. It calls install in place of Add and Store.
	Adopt(now time.Time, f *recovery.Sighting, index int, install func(*instance.Instance))
}

// Tasks stops and starts a service's tasks.
type Tasks interface {
	// ObstacleToStop returns why an instance may not stop for a move to a node yet, or "".
	ObstacleToStop(now time.Time, i *instance.Instance, agent, host string) string
	Kill(now time.Time, i *instance.Instance)
	// LeaveBehind kills a task whose end cannot be confirmed, and stops waiting for it.
	LeaveBehind(now time.Time, i *instance.Instance)
	// Suspend records that an instance has no task.
	Suspend(i *instance.Instance)
	// ResetBackoff lets the service start on an agent immediately. The replaced copy may have caused its failures.
	ResetBackoff(agent, replacedCopy string)
}

// Placement tells where a service's instances can run.
type Placement interface {
	// RequestFor returns the request for an index on another node. It counts the other indexes and their moves.
	RequestFor(index int) *placement.Request
	ImageSupport(a *definition.App) placement.ImageSupport
	// PullImages starts to download the images on a node. It returns what it is waiting for, or "" if they are there.
	PullImages(agent, host string) string
	// ReplicaSet returns the IDs of the services whose volumes are spread together with this one's.
	ReplicaSet() []string
	// BlocksMove reports whether an update must finish before an index can move.
	BlocksMove(index int) bool
	QuotaAccount() tenant.Account
	// ChargeQuota pays for an instance that an index does not have yet.
	ChargeQuota(index int) error
}

// VolumeHosts is the record that 0.7.0 has kept of the host names on which a service has written to its group volumes.
// It is evidence for the first copies of a volume that was not tracked then.
type VolumeHosts interface {
	HostsOf(volume string) []string
}

// Wakeups tells a service that the catalog has changed.
type Wakeups interface {
	MarkChanged()
	// RetryLaunches also discards the reasons for which the service has refused offers.
	RetryLaunches()
	// InvalidateUsage is called when a move changes what an index counts towards a quota.
	InvalidateUsage(index int)
	// UpdateNeeds is called when the standby copies need other offers, or count differently towards a quota.
	UpdateNeeds()
}
