package csi

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"muster/isolate/lib/backoff"
	"muster/isolate/volume/csi/protocol"
	"muster/node/limits"
	"muster/offers/registry"
)

// StoreName is the store in the replicated state that has one Volume per key.
const StoreName = "csi"

const maxClaims = 1000 // per volume

// Cluster is what a Catalog needs from the leader.
type Cluster interface {
	// ID returns the cluster's ID.
	ID() string
	// Commit is feature.Term.Commit. A feature.Table would make the writes of all volumes wait for each other.
	Commit(ctx context.Context, op *registry.Op) error
	// Alive reports whether a member responds.
	Alive(peer string) bool
	// Gone reports whether an operator has declared a node gone, or removed it from the cluster.
	Gone(Node) bool
	// Pool returns the node pool of a member, or "" if the peer is not a member.
	Pool(peer string) string
	// Secret returns the value of a cluster secret, or nil if there is none with that name.
	Secret(name string) ([]byte, error)
	// HoldsVolumes calls csi.Step.HoldsVolumes on a member.
	HoldsVolumes(ctx context.Context, peer, container string) (bool, error)
	// CallController calls csi.Step.CallController on a member.
	CallController(ctx context.Context, peer string, call protocol.ControllerCall) ([]byte, error)
}

// Catalog holds the CSI volumes and plugins during one leader's term. It is safe for concurrent use.
//
// An operation locks its volume, stores the whole changed record, and only then calls a controller or responds. A
// write that reports a failure may still be committed. That is harmless, because nothing was done on its behalf.
type Catalog struct {
	cluster Cluster
	term    uint64
	log     *slog.Logger
	locks   protocol.Locks // by volume key; "" serializes changes of names
	changed chan struct{}  // wakes Run; capacity 1

	mu        sync.Mutex
	volumes   map[string]Volume // by key; values are never modified
	names     map[string]string // volume keys by name
	damaged   map[string]bool   // keys whose stored record cannot be read
	kept      map[string]bool   // keys of the volumes that were deregistered with their data
	problems  map[string]string // why the last controller call failed, by volume key
	contested map[string]bool   // keys of the volumes that somebody waits for
	reports   map[string]report // by peer
	peers     map[string]string // the peers in reports, by agent ID
	calls     uint64            // number of controller calls so far
}

// New returns the Catalog for a term. entries is the content of the store, including all writes of earlier terms.
func New(cluster Cluster, term uint64, entries map[string][]byte, log *slog.Logger) *Catalog {
	c := &Catalog{
		cluster: cluster, term: term, log: log, changed: make(chan struct{}, 1),
		volumes: map[string]Volume{}, names: map[string]string{}, damaged: map[string]bool{},
		problems: map[string]string{}, contested: map[string]bool{}, kept: map[string]bool{},
		reports: map[string]report{}, peers: map[string]string{},
	}
	for key, raw := range entries {
		var v Volume
		if err := json.Unmarshal(raw, &v); err != nil || v.key() != key {
			log.Error("the record of a CSI volume is invalid; the volume cannot be used", "volume", key, "err", err)
			c.damaged[key] = true
			continue
		}
		c.cache(v)
	}
	return c
}

func (v Volume) unused() bool { return v.Name == "" && len(v.Claims) == 0 }

// cache requires c.mu.
func (c *Catalog) cache(v Volume) {
	delete(c.names, c.volumes[v.key()].Name)
	if delete(c.kept, v.key()); v.Deregistered {
		c.kept[v.key()] = true
	}
	if v.unused() {
		delete(c.volumes, v.key())
		delete(c.problems, v.key())
		return
	}
	if c.volumes[v.key()] = v; v.Name != "" {
		c.names[v.Name] = v.key()
	}
}

// save stores a volume that the caller has locked. A volume without a name and without claims is deleted, unless
// it was deregistered.
func (c *Catalog) save(ctx context.Context, v Volume) (err error) {
	e := &registry.Entry{Store: new(StoreName), Key: new(v.key())}
	if !v.unused() || v.Deregistered {
		if e.Value, err = json.Marshal(v); err != nil {
			return err
		}
	}
	if err := c.cluster.Commit(ctx, registry.UpdateEntriesOp(e)); err != nil {
		return fmt.Errorf("store volume %s: %w", v.DisplayName(), err)
	}
	v.Claims = slices.Clone(v.Claims)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cache(v)
	c.wake()
	return nil
}

func (c *Catalog) wake() { backoff.Wake(c.changed) }

// resolve returns the volume with a name, or else with an ID. For an unknown volume, only Plugin and ID are set. It
// requires c.mu.
func (c *Catalog) resolve(plugin, nameOrID string) (v Volume, known bool) {
	if v, ok := c.volumes[c.names[nameOrID]]; ok && v.Plugin == plugin {
		return v, true
	}
	if v, ok := c.volumes[plugin+"/"+nameOrID]; ok {
		return v, true
	}
	return Volume{Plugin: plugin, ID: nameOrID}, false
}

// lock locks a volume and returns a copy of it that the caller may change.
func (c *Catalog) lock(ctx context.Context, plugin, id string) (v Volume, unlock func(), err error) {
	v = Volume{Plugin: plugin, ID: id}
	if c.damaged[v.key()] {
		return v, nil, protocol.Errorf(0, "the stored record of volume %s is invalid", id)
	}
	if unlock, err = c.locks.Lock(ctx, v.key()); err != nil {
		return v, nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	v.Deregistered = c.kept[v.key()]
	if stored, ok := c.volumes[v.key()]; ok {
		v = stored
		v.Claims = slices.Clone(v.Claims)
	} else if len(c.volumes) >= int(limits.CSIVolumes.Total) {
		unlock()
		return v, nil, protocol.Errorf(0, "the cluster already has %d CSI volumes", limits.CSIVolumes.Total)
	}
	return v, unlock, nil
}

const (
	reconcileInterval = 2 * time.Second  // time between attempts to release a claim
	auditInterval     = 10 * time.Minute // time between checks that the holders of all claims still exist
)

// Run releases claims in the background until ctx is done. It sleeps while there are no claims.
func (c *Catalog) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	var working protocol.Locks
	nextAudit := time.Now().Add(time.Minute)
	for {
		audit := !time.Now().Before(nextAudit)
		if audit {
			nextAudit = time.Now().Add(auditInterval)
		}
		c.mu.Lock()
		contested := c.contested
		c.contested = map[string]bool{}
		c.mu.Unlock()
		claimed := c.claimed()
		for _, v := range claimed {
			ask := audit && !v.hasRecoveredClaim() || contested[v.key()]
			if !ask && !slices.ContainsFunc(v.Claims, func(h Claim) bool {
				return h.Releasing ||
					c.cluster.Gone(h.Node)
			}) {
				continue
			}
			if done, _ := working.TryLock(v.key()); done != nil {
				running.Go(func() {
					defer done()
					c.reconcile(ctx, v, ask)
				})
			}
		}
		changed, tick := c.changed, (<-chan time.Time)(nil)
		if len(claimed) > 0 {
			changed, tick = nil, time.After(reconcileInterval)
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-tick:
		}
	}
}
