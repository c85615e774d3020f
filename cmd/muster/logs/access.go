package logs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/node/api/logsource"
	"muster/node/frameworks/definition"
)

const (
	accessInterval  = 500 * time.Millisecond // longer than the time for which an ingress node holds back a line
	relistInterval  = 5 * time.Second        // how often a follower checks for new ingress nodes
	concurrentReads = 32
)

// AddAccessFlag adds --access to a command that has the flags of AddFlags.
func (o *Options) AddAccessFlag(c *cobra.Command) {
	c.Flags().BoolVar(&o.Access, "access", false, "print the requests that the ingress has served instead")
	c.MarkFlagsMutuallyExclusive("access", "stderr")
}

// HasAccessLog reports whether the ingress logs the requests of any of the routes.
func HasAccessLog(routes []definition.Expose) bool {
	return slices.ContainsFunc(routes, func(e definition.Expose) bool {
		return e.Listen == 0 && (e.AccessLog == nil || *e.AccessLog)
	})
}

// accessLogs merges the access logs of services from all ingress nodes.
type accessLogs struct {
	*Printer
	services []string
	on       *resolve.Selection
	first    logsource.Selection // what a new stream requests
	streams  []*accessStream
	listed   time.Time     // when the ingress nodes were listed
	slots    chan struct{} // holds a value for each request in progress
}

// PrintAccess prints the access logs of the services with the given IDs, oldest line first. The command's selectors
// choose among the ingress nodes. A node that cannot be read does not stop the others, but is reported.
func (p *Printer) PrintAccess(services ...string) (err error) {
	ctx, stop := context.WithCancel(p.cmd.Context())
	defer stop()

	a := &accessLogs{Printer: p, services: services, slots: make(chan struct{}, concurrentReads)}
	a.first = logsource.Selection{Since: p.Since.Time, Until: p.Until.Time, Tail: p.Tail}
	if p.Grep != nil {
		a.first.Grep = p.Grep.String()
	}
	if a.on, err = resolve.Select(p.cmd, p.nodes); err != nil {
		return err
	}
	if err := a.listNodes(ctx); err != nil {
		return err
	}
	if len(a.streams) == 0 && a.on.Filtered {
		return errors.New("none of the selected nodes is an ingress node")
	}
	if len(a.streams) == 0 {
		return errors.New("there is no access log, because no node is an ingress node")
	}

	err = a.printExisting(ctx)
	if err == nil && p.Follow {
		err = a.follow(ctx)
	}
	if p.Follow && ctx.Err() != nil { // Ctrl-C is the normal way to stop following
		return nil
	}
	if err := cmp.Or(err, context.Cause(ctx), p.Incomplete(a.failures()...)); err != nil {
		return err
	}
	if !p.HasOutput() {
		p.Notef("found no requests for %s", output.JoinTruncated(services, ", "))
	}
	return nil
}

// listNodes adds the streams of the ingress nodes that it has not seen before.
func (a *accessLogs) listNodes(ctx context.Context) error {
	var list logsource.AccessNodes
	query := url.Values{"service": a.services[:1]} // another team's user is denied here, and not once for each node
	if err := a.nodes.GetJSON(ctx, logsource.AccessNodesPath+"?"+query.Encode(), &list); err != nil {
		return err
	}
	a.listed = time.Now()

	slices.SortFunc(list.Nodes, func(a, b logsource.AccessNode) int { return strings.Compare(a.Name, b.Name) })
	for _, node := range list.Nodes {
		isKnown := false
		for _, s := range a.streams {
			if s.node.Peer == node.Peer {
				s.node = node
				isKnown = true
			}
		}
		if isKnown || !a.on.IncludesNode(node.Name) {
			continue
		}
		for _, service := range a.services {
			s := &accessStream{printer: a.Printer, slots: a.slots, node: node, service: service, next: a.first}
			a.streams = append(a.streams, s)
		}
	}
	return nil
}

func (a *accessLogs) printExisting(ctx context.Context) error {
	a.fetchAll(ctx)
	if a.Tail == nil {
		return a.merge(ctx, a.cmd.OutOrStdout(), nil)
	}

	// Each node has sent its own tail.
	var tails strings.Builder
	if err := a.merge(ctx, &tails, nil); err != nil {
		return err
	}
	lines := slices.Collect(strings.Lines(tails.String()))
	_, err := io.WriteString(a.cmd.OutOrStdout(), strings.Join(lines[max(len(lines)-*a.Tail, 0):], ""))
	return err
}

// follow prints new lines until the period ends. Nodes write in batches, so it holds each line back for one interval,
// in which the other nodes' earlier lines arrive.
func (a *accessLogs) follow(ctx context.Context) error {
	if a.Tail != nil { // a node that appears later has all its new lines printed
		a.first.Tail = nil
		a.first.Since = time.Now()
	}

	wait := cli.Wait{Interval: accessInterval, MaxOutage: cli.Forever}
	return wait.Await(ctx, func() (bool, error) {
		a.Warn(a.failures()...)
		if time.Since(a.listed) >= relistInterval {
			if err := a.listNodes(ctx); err != nil {
				return false, err
			}
		}

		done := a.isAfterUntil(time.Now().Add(-2 * accessInterval))
		settled := a.newestTime()
		a.fetchAll(ctx)
		isBehind := slices.ContainsFunc(a.streams, (*accessStream).hasMore)
		holdBack := func(line string) bool { return !done && !isBehind && timeOf(line) > settled }
		return done, a.merge(ctx, a.cmd.OutOrStdout(), holdBack)
	})
}

// fetchAll requests a page of each stream concurrently. It does not wait for the streams that have failed before, so an
// unresponsive node delays the others only once.
func (a *accessLogs) fetchAll(ctx context.Context) {
	for _, s := range a.streams {
		s.request(ctx)
	}
	for _, s := range a.streams {
		if s.err == nil || len(s.response) > 0 {
			s.receive()
		}
	}
}

// merge prints lines until the streams have no more, or until holdBack, which may be nil, rejects the oldest.
func (a *accessLogs) merge(ctx context.Context, to io.Writer, holdBack func(line string) bool) error {
	const batchSize = 16 << 10

	var batch strings.Builder
	flush := func() error {
		defer batch.Reset()
		_, err := io.WriteString(to, batch.String())
		return err
	}
	for {
		var oldest *accessStream
		for _, s := range a.streams {
			for len(s.lines) == 0 && s.hasMore() {
				s.request(ctx)
				s.receive()
			}
			if len(s.lines) > 0 && (oldest == nil || timeOf(s.lines[0]) < timeOf(oldest.lines[0])) {
				oldest = s
			}
		}
		if oldest == nil || (holdBack != nil && holdBack(oldest.lines[0])) {
			return flush()
		}

		// The node has escaped the client's text, but the node itself may be untrusted.
		batch.WriteString(output.Escape(a.prefix(oldest)+oldest.lines[0]) + "\n")
		oldest.lines = oldest.lines[1:]
		a.hasOutput = true
		if batch.Len() < batchSize {
			continue
		}
		if err := flush(); err != nil {
			return err
		}
	}
}

func (a *accessLogs) prefix(s *accessStream) string {
	switch {
	case a.NoPrefix:
		return ""
	case a.Layout == Merged:
		return fmt.Sprintf("%s@%s | ", path.Base(s.service), s.node.Name)
	}
	return s.node.Name + "  "
}

// newestTime returns the time of the newest line that has been received but not printed, or "".
func (a *accessLogs) newestTime() (newest string) {
	for _, s := range a.streams {
		if len(s.lines) > 0 {
			newest = max(newest, timeOf(s.lines[len(s.lines)-1]))
		}
	}
	return newest
}

func (a *accessLogs) failures() (reasons []string) {
	for _, s := range a.streams {
		if s.err != nil {
			cause := cli.DescribeError(s.err, a.nodes)
			reasons = append(reasons, fmt.Sprintf("ingress node %s: %v", s.node.Name, cause))
		}
	}
	return reasons
}

func timeOf(line string) string { return line[:min(len(line), len(logsource.TimeLayout))] }
