package paths

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"time"

	"muster/node/netmap"
	"muster/node/network/companion"
	"muster/p2p/tunnel"
)

// requestTimeout limits a request to the tunnel process. A probe takes up to 3 s.
const requestTimeout = 8 * time.Second

// Status describes the tunnel and its process. If the process does not respond, Error says why.
type Status struct {
	tunnel.Status
	Process companion.Status `json:"process"`
}

// Status returns the state of the tunnel and of each peer with recent traffic.
func (p *Paths) Status(ctx context.Context) Status {
	status := Status{Process: p.process.Status()}
	if err := p.request(ctx, tunnel.Frame{Kind: tunnel.KindStatus}, &status.Status); err != nil {
		status.Error = err.Error()
	}
	return status
}

// ProcessStatus returns the state of the tunnel process without querying it.
func (p *Paths) ProcessStatus() companion.Status { return p.process.Status() }

// Probe tries every path to a node, which takes up to 3 s. If the probe cannot be run, the result's Error field gives
// the reason.
func (p *Paths) Probe(ctx context.Context, node netmap.NodeID) tunnel.ProbeResult {
	var result tunnel.ProbeResult
	if err := p.request(ctx, tunnel.Frame{Kind: tunnel.KindProbe, Node: string(node)}, &result); err != nil {
		result.Error = err.Error()
	}
	return result
}

func (p *Paths) request(ctx context.Context, request tunnel.Frame, response any) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	conn, err := p.dialProcess(ctx)
	if err != nil {
		return fmt.Errorf("%s is not running", processName)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	var frame tunnel.Frame
	if _, err = conn.Write(request.Append(nil)); err == nil {
		frame, err = tunnel.NewReader(conn, tunnel.MaxMessage).Next()
	}
	if err == nil {
		err = json.Unmarshal(frame.Payload, response)
	} else if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		return fmt.Errorf("%s does not respond: %w", processName, err)
	}
	return nil
}

// Unreachable returns the set of peers that do not respond on any path, and a channel that is closed when the set
// changes. Only peers to which traffic has been sent can be in the set. They are probed until they respond again. The
// caller must not modify the set.
func (p *Paths) Unreachable() (map[netmap.NodeID]bool, <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.unreachable, p.changed
}

func (p *Paths) setUnreachable(ids []netmap.NodeID) {
	set := map[netmap.NodeID]bool{}
	for _, id := range ids {
		set[id] = true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if maps.Equal(set, p.unreachable) {
		return
	}
	close(p.changed)
	p.unreachable, p.changed = set, make(chan struct{})
}
