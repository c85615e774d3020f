package protection

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/volumes/backups"
)

const (
	// MaxFoundInstances limits the records that the file names in a store can create.
	MaxFoundInstances = 1000
	// MaxFoundIndexes is that limit for a replicated service with more instances, whose number any deployer can choose.
	MaxFoundIndexes = 5000
)

// BackupSearch is a request for the worker to list the backups of a new service.
type BackupSearch struct {
	Service, Role string
	Backup        definition.Backup
	Global        bool
	Nodes         []placement.Node // the active nodes in the service's pools
	Excluded      map[string]bool  // the agent IDs of those that the service's constraints exclude
}

// Trusts reports whether a backup that a node lists may cause an automatic restore. A confined node is trusted only
// with the backups that it could have written.
func (search BackupSearch) Trusts(n *placement.Node, b backups.Backup) bool {
	return !n.Confined() || !search.Excluded[n.Agent] && (!search.Global || b.Node == backups.SafeHost(n.Host))
}

// ErrTooManyHosts means that a search must not finish. Ignoring some hosts would let invented names displace a real
// one, whose node would start empty when it joins.
var ErrTooManyHosts = errors.New("too many hosts or instances")

// CheckHosts returns ErrTooManyHosts if the scheduler cannot record all hosts or indexes that have backups.
func (search BackupSearch) CheckHosts(listed []backups.Backup) error {
	if !search.Global {
		if n := len(LatestPerInstance(false, listed, nil)); n > MaxFoundIndexes {
			return fmt.Errorf("%w: %d have backups, and the limit is %d: move some elsewhere, or change backup.to",
				ErrTooManyHosts, n, MaxFoundIndexes)
		}
		return nil
	}
	absent := map[string]bool{}
	for _, b := range listed {
		absent[b.Node] = true
	}
	for _, n := range search.Nodes {
		delete(absent, backups.SafeHost(n.Host))
	}
	if len(absent) <= MaxFoundInstances {
		return nil
	}
	return fmt.Errorf("%w: %d have backups but are not active nodes, and the limit is %d: join them, move their "+
		"backups elsewhere, or change backup.to", ErrTooManyHosts, len(absent), MaxFoundInstances)
}

// FoundBackup is a backup that a search has listed.
type FoundBackup struct {
	backups.Backup
	Untrusted bool
}

// LatestPerInstance returns the latest backup of each instance. The instances with trusted backups come first.
func LatestPerInstance(global bool, trusted, untrusted []backups.Backup) (latest []FoundBackup) {
	positions := map[string]int{}
	for n, b := range slices.Concat(trusted, untrusted) {
		key, found := b.Node, FoundBackup{b, n >= len(trusted)}
		if !global {
			key = strconv.Itoa(b.Index)
		}
		if at, seen := positions[key]; !seen {
			positions[key] = len(latest)
			latest = append(latest, found)
		} else if b.Time.After(latest[at].Time) {
			latest[at] = found
		}
	}
	return latest
}
