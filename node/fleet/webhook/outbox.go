package webhook

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/problems"
)

const (
	maxBatch     = 100              // problems in one message
	maxUnsent    = 10_000           // problems that are held while the receiver is down
	resolveDelay = 30 * time.Second // how long a problem must be absent, so that one that flaps is sent once
	// takeoverDelay is how long a new leader may need to find its predecessor's problems again.
	takeoverDelay = 10 * time.Minute
)

// restartKinds are the problems that a daemon's restart causes for a few seconds. A second check must confirm them.
var restartKinds = []problems.Kind{
	problems.NodeDown, problems.NodeAwaited, problems.QuorumAtRisk, problems.ServiceDown, problems.ServiceDegraded,
}

// outbox decides which changes one webhook has yet to receive. It does no I/O.
type outbox map[string]*tracked // by problemKey

type tracked struct {
	problems.Problem
	confirmed bool // see restartKinds
	delivered bool
	resolveAt time.Time // when the problem counts as resolved, unless it is seen again
}

func problemKey(p problems.Problem) string {
	return fmt.Sprintf("%.16x", sha256.Sum256(fmt.Appendf(nil, "%q %q %q", p.Kind, p.Severity, p.Subject)))
}

func urgency(s problems.Severity) int { return -slices.Index(problems.Severities, s) }

// inherit adds a problem that an earlier leader has delivered.
func (o outbox) inherit(p problems.Problem, now time.Time) {
	o[problemKey(p)] = &tracked{Problem: p, confirmed: true, delivered: true, resolveAt: now.Add(takeoverDelay)}
}

func (o outbox) observe(current []problems.Problem, least problems.Severity, now time.Time) {
	for _, p := range current {
		if urgency(p.Severity) < urgency(least) {
			continue
		}
		key := problemKey(p)
		if t := o[key]; t == nil {
			o[key] = &tracked{confirmed: !slices.Contains(restartKinds, p.Kind)}
		} else {
			t.confirmed = true
		}
		o[key].Problem, o[key].resolveAt = p, now.Add(resolveDelay)
	}
	maps.DeleteFunc(o, func(_ string, t *tracked) bool { return !t.confirmed && !now.Before(t.resolveAt) })
	if len(o) > maxUnsent {
		maps.DeleteFunc(o, func(_ string, t *tracked) bool { return !t.delivered && !now.Before(t.resolveAt) })
	}
}

// nextMessage returns the most urgent changes. A confirmed problem that has ended before its delivery is still sent.
func (o outbox) nextMessage(now time.Time) Message {
	m := newMessage()
	for _, t := range slices.SortedFunc(maps.Values(o), func(a, b *tracked) int {
		return cmp.Or(urgency(b.Severity)-urgency(a.Severity), a.Since.Compare(b.Since), cmp.Compare(a.Summary, b.Summary))
	}) {
		switch {
		case m.size() == maxBatch, !t.confirmed:
		case !t.delivered:
			m.Firing = append(m.Firing, t.Problem)
		case !now.Before(t.resolveAt):
			m.Resolved = append(m.Resolved, t.Problem)
		}
	}
	return m
}

func (o outbox) markDelivered(m Message) {
	for _, p := range m.Firing {
		o[problemKey(p)].delivered = true
	}
	for _, p := range m.Resolved {
		delete(o, problemKey(p))
	}
}
