package rules

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"muster/isolate/lib/backoff"
	"muster/isolate/network/cluster"
	"muster/node/netmap"
)

// Maps provides the current network map, and a channel that is closed when it is replaced.
type Maps interface {
	Map() (*netmap.Map, <-chan struct{})
}

// Kernel is the part of *cluster.Network that an Updater uses.
type Kernel interface {
	Apply(cluster.Spec) error
	Requirements() (cluster.AddressRequirements, <-chan struct{})
	Status() cluster.Status
}

// Config configures an Updater.
type Config struct {
	Kernel Kernel
	Maps   Maps
	Log    *slog.Logger
	Dir    string // holds the file with the former addresses of Compose containers
	// Containers returns the ID of each local task's outermost container, by task ID.
	Containers func() map[string]string
	// Tasks returns the local tasks that have not terminated.
	Tasks func() []LocalTask
	// HasAddress reports whether a container has an address in the cluster network.
	HasAddress func(container string) bool
	// Unreachable returns the nodes that the tunnel cannot reach, and a channel that is closed when they change.
	Unreachable func() (map[netmap.NodeID]bool, <-chan struct{})
	// Forwards returns the published ports that the kernel forwards. It may be nil.
	Forwards func(*netmap.Map) []cluster.Forward
	IPv6     bool // see cluster.Spec
}

// Updater keeps the kernel's state in line with the network map. Package reconcile repairs changes by other programs.
type Updater struct {
	cfg       Config
	applying  sync.Mutex        // keeps an older Spec from replacing a newer one
	applied   *netmap.Map       // the map of the last attempt; guarded by applying
	limited   limitedContainers // guarded by applying
	history   *historyFile
	protected chan struct{} // signals that a starting task needs rules

	// These fields suppress duplicate log messages. Only the goroutine that calls Run accesses them.
	loggedError    string
	loggedClashes  []netip.Prefix
	loggedFirewall bool
}

// New returns an Updater. It changes nothing on the machine.
func New(cfg Config) *Updater {
	u := &Updater{cfg: cfg, protected: make(chan struct{}, 1), history: newHistoryFile(cfg.Dir), limited: limitedContainers{}}
	if err := u.history.load(); err != nil {
		cfg.Log.Warn("ignoring the saved addresses of Compose containers", "err", err)
	}
	return u
}

// Status returns the state of the node's address, routes and rules.
func (u *Updater) Status() cluster.Status { return u.cfg.Kernel.Status() }

// Run applies each version of the network map to the kernel, and retries after failures, until ctx is done. The routes
// and rules stay in place after Run returns.
func (u *Updater) Run(ctx context.Context) {
	var saving sync.WaitGroup // a slow disk must not delay the rules
	defer saving.Wait()
	saving.Go(func() { u.history.saveLoop(ctx, u.cfg.Log) })
	retry := backoff.Backoff{Min: time.Second, Max: time.Minute}
	for ctx.Err() == nil {
		_, mapChanged := u.cfg.Maps.Map()
		_, pathsChanged := u.cfg.Unreachable()
		_, needsChanged := u.cfg.Kernel.Requirements()
		provisional, err := u.apply()
		u.logProblems(err)
		var due <-chan time.Time
		if err != nil || provisional {
			due = time.After(retry.Next())
		} else {
			retry.Reset()
		}
		select {
		case <-due:
		case <-u.protected:
			retry.Reset()
		case <-mapChanged:
		case <-pathsChanged:
		case <-needsChanged:
		case <-ctx.Done():
		}
	}
}

// Sync returns when the current map has been applied. Any goroutine may call it.
func (u *Updater) Sync() {
	u.applying.Lock()
	m, _ := u.cfg.Maps.Map()
	current := u.applied == m
	u.applying.Unlock()
	if !current {
		_, _ = u.apply() // Run applies the same map, and reports a failure
	}
}

// apply writes the current state to the kernel. The rules are provisional if they can become outdated without a change
// of the map, as when a task fails before the map lists it.
func (u *Updater) apply(starting ...LocalTask) (provisional bool, _ error) {
	u.applying.Lock()
	defer u.applying.Unlock()
	m, _ := u.cfg.Maps.Map()
	u.applied = m
	unreachable, _ := u.cfg.Unreachable()
	needs, _ := u.cfg.Kernel.Requirements()
	c := Conditions{Unreachable: unreachable, Routed: needs.Local, Containers: u.cfg.Containers(), Tasks: u.cfg.Tasks()}
	if len(m.Nodes) == 0 && slices.ContainsFunc(c.Tasks, func(t LocalTask) bool { return u.cfg.HasAddress(t.Container) }) {
		return false, nil // the saved map is lost, and these containers need their filters until the next one arrives
	}
	u.limited.update(m, slices.Concat(c.Tasks, starting), u.cfg.HasAddress)
	c.history, c.limited = u.history.observe(m, c.Tasks), u.limited
	spec := Convert(m, c)
	pending := slices.ContainsFunc(c.Tasks, func(t LocalTask) bool { return IsPending(m, t) })
	if u.Status().PortsOnly {
		unlisted := unlistedPorts(m, c.Tasks)
		spec.TaskPorts = append(spec.TaskPorts, unlisted...)
		pending = pending || len(unlisted) > 0
	}
	if spec.IPv6 = u.cfg.IPv6; u.cfg.Forwards != nil {
		spec.Forwards = u.cfg.Forwards(m)
	}
	err := u.cfg.Kernel.Apply(spec)
	return pending || lacksContainers(spec) || u.Status().Provisional, err
}

// lacksContainers reports whether a local task that is subject to allowFrom has no known container. This is the case
// until the agent has recovered its tasks.
func lacksContainers(spec cluster.Spec) bool {
	return slices.ContainsFunc(spec.Restrictions, func(r cluster.Restriction) bool {
		return r.Address == spec.Address && r.Container == ""
	})
}

func (u *Updater) logProblems(err error) {
	switch {
	case err != nil && err.Error() != u.loggedError:
		u.cfg.Log.Warn("failed to configure the cluster network; retrying", "err", err)
		u.loggedError = err.Error()
	case err == nil && u.loggedError != "":
		u.cfg.Log.Info("configured the cluster network")
		u.loggedError = ""
	}
	if u.Status().Firewalled && !u.loggedFirewall {
		u.cfg.Log.Info("relaying published ports, so that the machine's firewall applies; see the setting port_forwarding")
		u.loggedFirewall = true
	}
	clashes := u.Status().Clashes
	if len(clashes) > 0 && !slices.Equal(clashes, u.loggedClashes) {
		u.cfg.Log.Warn("this machine's networks overlap the cluster network; tasks in them are unreachable from here",
			"networks", clashes)
	}
	u.loggedClashes = clashes
}
