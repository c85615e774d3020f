package csi

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"muster/isolate"
	"muster/isolate/volume/csi/protocol"
	"muster/isolate/volume/csi/rpc"
	"muster/offers/mesos"
)

// Config configures a Step.
type Config struct {
	Dir          string                              // holds records, sockets and mounts; created on first use
	AllowPlugins bool                                // the setting allow_privileged
	Secret       func(*mesos.Secret) ([]byte, error) // returns the content of a secret
	Dial         func(socket string) rpc.Caller      // replaces rpc.Dial with simulated plugins that mount nothing
}

// Cluster connects a Step to the leader. All calls are idempotent.
type Cluster interface {
	// Claim returns once the claim is in the replicated state and the volume is attached to this node.
	Claim(ctx context.Context, r protocol.ClaimRequest) (protocol.Grant, error)
	// Release gives up all claims of a container, whose volumes must be unmounted.
	Release(ctx context.Context, container isolate.ID) error
	// Report replaces the list of this node's plugins.
	Report(ctx context.Context, plugins []protocol.PluginStatus) error
	// Session returns a value that changes whenever the leader may have lost the last report.
	Session() string
}

// Step is the isolate.Step for CSI plugins and volumes. It must run before the volume step.
type Step struct {
	cfg     Config
	log     *slog.Logger
	cluster Cluster       // nil while the daemon is not running
	changed chan struct{} // signaled when a plugin comes or goes; capacity 1

	volumes    protocol.Locks // serializes node calls, by volume
	controlled protocol.Locks // serializes controller calls, by volume
	mountDirs  sync.Mutex

	mu      sync.Mutex
	records map[isolate.ID]*record
	fences  map[string]protocol.Fence // the newest controller call for each volume
}

var _ isolate.Step = (*Step)(nil)

// New returns a Step with the state that an earlier daemon left in cfg.Dir.
func New(cfg Config, log *slog.Logger) (*Step, error) {
	s := &Step{
		cfg: cfg, log: log, changed: make(chan struct{}, 1),
		records: map[isolate.ID]*record{}, fences: map[string]protocol.Fence{},
	}
	if err := s.loadRecords(); err != nil {
		return nil, fmt.Errorf("load the state of CSI volumes: %w", err)
	}
	return s, nil
}

// SetCluster must be called before Run and Prepare. Without a Cluster, Cleanup unmounts volumes but leaves their claims
// for the next daemon to release.
func (s *Step) SetCluster(c Cluster) { s.cluster = c }

// Name returns the step's name for use in error messages.
func (s *Step) Name() string { return "csi" }

// Prepare sets up a plugin's directories, or mounts a container's CSI volumes on the host.
func (s *Step) Prepare(ctx context.Context, spec *isolate.Spec) error {
	if spec.Debug {
		return nil // the volume step rejects all volumes of a debug container
	}
	r, err := parseRequest(spec.Container)
	if err == nil && r.plugin != nil {
		err = s.preparePlugin(spec, r)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", isolate.ErrStart, err)
	}
	for n, v := range r.volumes {
		if err := s.prepareVolume(ctx, spec, n, v); err != nil {
			return fmt.Errorf("%w: volume %s of plugin %s: %w", isolate.ErrStart, v.Volume, v.Plugin, err)
		}
	}
	spec.Container = r.rest
	return nil
}

// Cleanup unmounts a container's volumes and then releases their claims. It fails while there is no leader.
func (s *Step) Cleanup(ctx context.Context, id isolate.ID) error {
	r, ok := s.get(id)
	switch {
	case !ok:
		return nil
	case r.damaged != nil:
		return fmt.Errorf("%s is damaged; unmount the container's volumes, delete the file and restart the daemon: %w",
			s.recordFile(id), r.damaged)
	case r.Plugin != nil:
		return s.cleanUpPlugin(id, *r.Plugin)
	}
	return s.cleanUpVolumes(ctx, id, r)
}

// List returns the containers that need Cleanup.
func (s *Step) List() ([]isolate.ID, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.records)), nil
}

// HoldsVolumes reports whether a container may be using volumes. If it does not, it never will without a new claim.
func (s *Step) HoldsVolumes(id isolate.ID) bool {
	_, ok := s.get(id)
	return ok
}

// RunsPlugin reports whether a container is a plugin.
func (s *Step) RunsPlugin(id isolate.ID) bool {
	r, _ := s.get(id)
	return r.Plugin != nil
}

// IsPluginInUse reports whether a container is a plugin that other containers need in order to unmount and detach their
// volumes.
func (s *Step) IsPluginInUse(id isolate.ID) bool {
	return s.RunsPlugin(id) && s.anyRecord(id, func(r *record) bool {
		return r.Plugin == nil && r.damaged == nil && !r.overdue()
	})
}
