package problemclient

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/node/client"
	"muster/node/network/diagnose"
	"muster/node/problems"
)

// GetFunc decodes the JSON response of a route on the given peer, or on any node if peer is "". It returns a
// *client.StatusError if the request is rejected.
type GetFunc func(ctx context.Context, peer, path string, into any) error

const (
	reportTimeout     = 5 * time.Second
	concurrentReports = 64
)

func hasStatus(err error, code int) bool {
	status, ok := errors.AsType[*client.StatusError](err)
	return ok && status.Code == code
}

// Reports calls done with each peer's report, one call at a time. With refresh, the nodes repeat their cached checks.
func (get GetFunc) Reports(ctx context.Context, peers []string, refresh bool, done func(string, problems.Report, error)) {
	var mu sync.Mutex
	var g errgroup.Group
	g.SetLimit(concurrentReports)
	for _, peer := range peers {
		g.Go(func() error {
			r, err := get.readReport(ctx, peer, refresh)
			mu.Lock()
			defer mu.Unlock()
			done(peer, r, err)
			return nil
		})
	}
	_ = g.Wait() // no goroutine returns an error
}

func (get GetFunc) readReport(ctx context.Context, peer string, refresh bool) (r problems.Report, err error) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	err = get(ctx, peer, problems.ReportPath+"?refresh="+strconv.FormatBool(refresh), &r)
	r.Skew = time.Until(r.Time)
	return r, err
}

// SummarizeNetwork returns the part of a node's network status that belongs in its report.
func SummarizeNetwork(s *diagnose.Status) problems.Network {
	n := problems.Network{Enabled: s.Enabled, Off: s.Off, Shared: s.Shared, Ingress: s.Ingress != nil}
	n.Certificates = s.CertificateProblems(time.Now())
	if s.Map.Current {
		n.Exposed = s.Map.Exposed
	}
	for _, p := range s.Problems {
		n.Faults = append(n.Faults,
			problems.NetworkFault{Check: p.Check, Failed: p.Verdict == diagnose.Failed, What: p.What, Do: p.Do})
	}
	return n
}
