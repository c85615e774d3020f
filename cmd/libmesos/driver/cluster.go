package driver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/client"
	"muster/offers/mesos"
)

// clusterStore stores a framework's state variables in the muster cluster, where Mesos would store them in ZooKeeper.
// The hosts in the ZooKeeper connect string are assumed to be muster nodes.
type clusterStore struct {
	space         string
	log           *slog.Logger
	cluster       *client.Cluster
	stopFollowing context.CancelFunc

	legacySpace string // variable namespace without the chroot; "" if there is no chroot
	warned      atomic.Bool
}

// newClusterStore creates a store from the arguments of ZooKeeperState or LogState. It supports only the digest
// authentication scheme, whose credentials have the form principal:secret.
func newClusterStore(servers, path, scheme, credentials string) (*clusterStore, error) {
	var credential mesos.Credential
	if scheme != "" {
		principal, secret, ok := strings.Cut(credentials, ":")
		if scheme != "digest" || !ok {
			return nil, fmt.Errorf("invalid credentials with scheme %q: expecting the scheme digest and principal:secret", scheme)
		}
		credential.Principal, credential.Secret = &principal, &secret
	}
	if !strings.Contains(servers, "://") {
		servers = "zk://" + servers
	}
	cluster, err := newCluster(servers, &credential)
	if err != nil {
		return nil, err
	}
	following, cancel := context.WithCancel(context.Background())
	go cluster.Follow(following)
	s := &clusterStore{space: path, log: logger(slog.LevelWarn), cluster: cluster, stopFollowing: cancel}
	// A ZooKeeper connect string may end in a chroot, which is a prefix for all paths.
	scheme, rest, _ := strings.Cut(servers, "://")
	if _, chroot, _ := strings.Cut(rest, "/"); scheme == "zk" && strings.Trim(chroot, "/") != "" {
		s.space, s.legacySpace = "/"+strings.Trim(chroot, "/")+"/"+strings.Trim(path, "/"), "/"+strings.Trim(path, "/")
	}
	return s, nil
}

// warnOfLegacyVariable logs a warning if a variable is not found under the ZooKeeper chroot but exists without that
// prefix, where earlier releases stored it. It warns only once. The old variable is not used, because it may belong to
// another tenant.
func (s *clusterStore) warnOfLegacyVariable(ctx context.Context, node *client.Client, name string) {
	if s.legacySpace == "" || s.warned.Load() {
		return
	}
	if v, err := node.Variable(ctx, s.legacySpace, name); err == nil && v.Version != "" && !s.warned.Swap(true) {
		s.log.Warn("a variable exists only outside the ZooKeeper chroot; "+
			"if this framework owns it, remove the chroot from its server list",
			"name", name, "space", s.space, "found_in", s.legacySpace)
	}
}

func (s *clusterStore) close() error {
	s.stopFollowing()
	s.cluster.Close()
	return nil
}

// call repeats a request, switching nodes, until a node responds. The callback's again argument is true if an earlier
// attempt got no response and may have taken effect. The timeout doubles after each attempt that times out, because a
// large variable takes minutes to send over a slow link.
func (s *clusterStore) call(ctx context.Context, do func(context.Context, *client.Client) error) (again bool, err error) {
	timeout := callTimeout
	retry := backoff.Backoff{Min: 50 * time.Millisecond, Max: 2 * time.Second}
	for {
		node := s.cluster.Current()
		monitored, stop := s.cluster.Monitor(ctx, node)
		limited, cancel := context.WithTimeout(monitored, timeout)
		err := do(limited, node)
		if errors.Is(limited.Err(), context.DeadlineExceeded) {
			timeout = min(2*timeout, 16*callTimeout)
		}
		cancel()
		stop()
		if err == nil {
			_ = s.cluster.Refresh(ctx) // the known addresses remain, and Follow tries again
		}
		if ctx.Err() != nil || !client.Temporary(err) && !errors.Is(err, context.DeadlineExceeded) {
			return again, err
		}
		again = again || !client.Untaken(err)
		s.log.Warn("failed to reach the state store; if ZooKeeper's hosts are not muster nodes, set "+nodesVariable,
			"node", node.Address(), "err", err)
		_, _ = s.cluster.Replace(ctx, node) // without another node, the same one is tried again
		if !backoff.Sleep(ctx, retry.Next()) {
			return again, ctx.Err()
		}
	}
}

func (s *clusterStore) get(ctx context.Context, name string) (v client.Variable, err error) {
	_, err = s.call(ctx, func(ctx context.Context, c *client.Client) error {
		if v, err = c.Variable(ctx, s.space, name); err == nil && v.Version == "" {
			s.warnOfLegacyVariable(ctx, c, name)
		}
		return err
	})
	return v, err
}

func (s *clusterStore) set(ctx context.Context, v client.Variable, replaces string) (bool, error) {
	_, err := s.call(ctx, func(ctx context.Context, c *client.Client) error { return c.StoreVariable(ctx, s.space, v, replaces) })
	if errors.Is(err, client.ErrStale) {
		return false, nil
	}
	return err == nil, err
}

func (s *clusterStore) remove(ctx context.Context, v client.Variable) (bool, error) {
	again, err := s.call(ctx, func(ctx context.Context, c *client.Client) error { return c.ExpungeVariable(ctx, s.space, v) })
	if !errors.Is(err, client.ErrStale) {
		return err == nil, err
	}
	if !again {
		return false, nil
	}
	now, err := s.get(ctx, v.Name) // an earlier attempt may have removed the variable
	return now.Version == "", err
}

func (s *clusterStore) names(ctx context.Context) (names []string, err error) {
	var list []client.Variable
	_, err = s.call(ctx, func(ctx context.Context, c *client.Client) error {
		list, err = c.Variables(ctx, s.space)
		return err
	})
	for _, v := range list {
		names = append(names, v.Name)
	}
	return names, err
}
