package proxy

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"path/filepath"
	"slices"

	"muster/isolate/lib/durable"
)

// StatusFile is the name of the file in Config.Dir that holds the proxy's Status.
const StatusFile = "status.json"

// Status is the proxy's report to the daemon.
type Status struct {
	Ports    []uint16 `json:"ports"`              // the ports that the proxy listens on
	Problems []string `json:"problems,omitempty"` // current errors, such as a port that is already in use
}

// updateListeners opens and closes listeners to match the current routes, and returns any errors as problems to report.
// Established connections are not affected.
func (p *Proxy) updateListeners(ctx context.Context) (problems []string) {
	wanted := map[uint16]bool{p.cfg.HTTPPort: true, p.cfg.HTTPSPort: true}
	for key, pool := range p.table.Load().pools {
		switch {
		case key.listen == 0:
		case wanted[key.listen] || slices.Contains(p.cfg.Reserved, key.listen):
			problems = append(problems, fmt.Sprintf("cannot expose TCP port %d: the node itself uses it", key.listen))
		case pool.IsMail():
			problems = append(problems, fmt.Sprintf("cannot expose TCP port %d: a mail server would see a private "+
				"address and might relay for anyone; use publish instead of expose", key.listen))
		default:
			wanted[key.listen] = true
		}
	}
	for port, l := range p.listeners {
		if !wanted[port] {
			l.Close()
			delete(p.listeners, port)
		}
	}
	for port := range wanted {
		if p.listeners[port] != nil {
			continue
		}
		l, err := p.sockets.Listen("tcp", netip.AddrPortFrom(p.cfg.Address, port).String())
		if err != nil {
			problems = append(problems, err.Error())
			continue
		}
		p.listeners[port] = l
		p.running.Go(func() { p.serve(ctx, l, port) })
	}
	return problems
}

// serve accepts connections until l is closed.
func (p *Proxy) serve(ctx context.Context, l net.Listener, port uint16) {
	if p.cfg.ProxyProtocol {
		l = proxiedListener{l, p}
	}
	// Serve retries temporary errors, so it returns only when the listener is closed.
	switch port {
	case p.cfg.HTTPPort:
		_ = p.server.Serve(parkingListener{l, p.parking})
	case p.cfg.HTTPSPort:
		_ = p.server.Serve(parkingListener{tls.NewListener(l, p.tls), p.parking})
	default:
		p.serveTCP(ctx, l, port)
	}
}

// report logs new problems and writes the status file if the status has changed.
func (p *Proxy) report(problems []string) {
	slices.Sort(problems)
	s := Status{Ports: slices.Sorted(maps.Keys(p.listeners)), Problems: problems}
	if slices.Equal(s.Ports, p.status.Ports) && slices.Equal(s.Problems, p.status.Problems) {
		return
	}
	for _, problem := range problems {
		if !slices.Contains(p.status.Problems, problem) {
			p.log.Warn("ingress is degraded", "err", problem)
		}
	}
	p.status = s
	data, err := json.Marshal(s)
	if err == nil {
		err = durable.Swap(filepath.Join(p.cfg.Dir, StatusFile), data, 0o600)
	}
	if err != nil {
		p.log.Warn("failed to write the ingress status", "err", err)
	}
}
