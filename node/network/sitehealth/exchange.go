package sitehealth

import (
	"context"
	"encoding/json"
	"log/slog"
	"reflect"
	"sync"
	"time"

	"muster/node/netmap"
	"muster/p2p/identity"
	"muster/p2p/topic"
)

// Protocol is the mesh protocol of the announcements.
const Protocol = "site/1"

const (
	interval    = time.Second
	silentAfter = 8 * time.Second
	// maxNodes limits the size of a site whose nodes connect to each other. In a data center that has lost its quorum,
	// those connections would delay the recovery. Each node then corrects only its own backends.
	maxNodes = 32
)

// Config connects an exchange to its node.
type Config struct {
	Map     func() *netmap.Map // the uncorrected map, to which a voter may add entries
	Join    func(context.Context, topic.Config) (*topic.Topic, error)
	Report  func() Report
	Apply   func(original, corrected *netmap.Map)
	Offline func() bool
	Log     *slog.Logger
}

// Exchange announces this node's instances and applies the announcements of its site, until the node is online again
// or ctx is done.
func Exchange(ctx context.Context, cfg Config) error {
	in := &inbox{log: cfg.Log, latest: map[netmap.NodeID]received{}}
	site, err := cfg.Join(ctx, topic.Config{Protocol: Protocol, Members: neighbors(cfg.Map()), Receive: in.receive})
	if err != nil {
		return err
	}
	defer site.Leave()
	return exchangeReports(ctx, cfg, in, site.Publish)
}

func exchangeReports(ctx context.Context, cfg Config, in *inbox, publish func(context.Context, []byte) error) error {
	var original, applied *netmap.Map
	for cfg.Offline() {
		if m := cfg.Map(); m != original {
			original, applied = m, m
		}
		reports := in.reports()
		reports[original.Self] = cfg.Report()
		if m := correct(original, reports); !reflect.DeepEqual(m, applied) {
			applied = m
			cfg.Apply(original, m)
		}
		data, err := json.Marshal(reports[original.Self])
		if err == nil {
			err = publish(ctx, data)
		}
		if err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(interval):
		}
	}
	return nil
}

// neighbors returns the mesh addresses of the site's other nodes. The tunnel shares the mesh's port.
func neighbors(m *netmap.Map) map[identity.PeerID][]string {
	all := map[identity.PeerID][]string{}
	for id, n := range m.Nodes {
		if id == m.Self || !m.SameSite(id) {
			continue
		}
		var addresses []string
		for _, e := range n.Endpoints {
			if e.Addr() == n.Machine {
				addresses = append(addresses, e.String())
			}
		}
		all[identity.PeerID(id)] = addresses
	}
	if len(all) >= maxNodes || !m.HasWholeSite() {
		return nil
	}
	return all
}

// inbox holds the latest report of each node.
type inbox struct {
	log    *slog.Logger
	mu     sync.Mutex
	latest map[netmap.NodeID]received
}

type received struct {
	Report
	at time.Time
}

func (in *inbox) receive(author identity.PeerID, data []byte) {
	var r Report
	if err := json.Unmarshal(data, &r); err != nil {
		in.log.Debug("ignoring a malformed health report", "peer", author, "err", err)
		return
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	in.latest[netmap.NodeID(author)] = received{r, time.Now()}
}

func (in *inbox) reports() map[netmap.NodeID]Report {
	in.mu.Lock()
	defer in.mu.Unlock()
	all := map[netmap.NodeID]Report{}
	for id, r := range in.latest {
		r.silent = time.Since(r.at) > silentAfter
		all[id] = r.Report
	}
	return all
}
