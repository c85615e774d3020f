package webhook

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"muster/node/problems"
)

const (
	maxUnsent    = 10_000           // problems that are held while the receiver is down
	resolveDelay = 30 * time.Second // the least time for which a problem must be absent
	// takeoverDelay is how long a leader may need to find a problem again, after a failover or the return of its node.
	takeoverDelay = 10 * time.Minute
	// A problem that returns within flapWindow of its resolution must then be absent for at least flapDelay.
	flapWindow, flapDelay = time.Hour, 10 * time.Minute
)

// restartKinds are the problems that a daemon's restart causes for a few seconds. A second check must confirm them.
var restartKinds = []problems.Kind{
	problems.NodeDown, problems.NodeAwaited, problems.QuorumAtRisk, problems.ServiceDown, problems.ServiceDegraded,
}

// incident identifies a failure whose kind and severity may change while it lasts.
type incident struct {
	kind    problems.Kind
	subject problems.Subject
	node    string
}

func incidentOf(p problems.Problem) incident {
	i := incident{kind: p.Kind, subject: p.Subject}
	switch p.Kind {
	case problems.ServiceCrashLooping, problems.ServiceDegraded:
		i.kind = problems.ServiceDown
	case problems.NodeAwaited:
		i.kind = problems.NodeDown
	}
	if p.Subject.Type != "node" && p.Kind != problems.CheckFailed { // their subject is the node
		i.node = cmp.Or(p.NodeID, p.Node)
	}
	return i
}

// alertKey identifies an alert. An incident is sent again if it gets more severe, except for a service on one node.
// Alertmanager gets that too, because it routes by severity.
type alertKey struct {
	incident
	severity problems.Severity
}

func (o *outbox) keyOf(p problems.Problem) alertKey {
	key := alertKey{incident: incidentOf(p)}
	if key.node == "" || o.format == Alertmanager {
		key.severity = p.Severity
	}
	return key
}

// delivery is the stored record of a problem that the receiver has accepted.
type delivery struct {
	problems.Problem
	ResolveDelay time.Duration `json:"resolve_delay,omitempty"` // set if the problem flaps
}

// recordKey returns the key of a problem's delivery.
func recordKey(p problems.Problem) string {
	return fmt.Sprintf("%.16x", sha256.Sum256(fmt.Appendf(nil, "%q %q %q%s", p.Kind, p.Severity, p.Subject, incidentOf(p).node)))
}

type alertState int

const (
	pending  alertState = iota // delayed or silenced
	due                        // to be sent, even if it ends first
	firing                     // the receiver has accepted it
	resolved                   // kept to recognize flapping
)

type alert struct {
	delivery  // once firing, its kind and severity stay, so that the resolution matches
	state     alertState
	firstSeen time.Time
	lastSeen  time.Time // zero if only an earlier leader has seen it
	resolveAt time.Time // when the problem counts as resolved, unless it is seen again
}

// holdUntil postpones the resolution.
func (a *alert) holdUntil(t time.Time) {
	if t.After(a.resolveAt) {
		a.resolveAt = t
	}
}

// outbox decides which changes one webhook has yet to receive. It does no I/O.
type outbox struct {
	format     Format
	least      problems.Severity
	delay      time.Duration
	alerts     map[alertKey]*alert
	unrecorded map[string]*delivery // changes that are not stored yet, by recordKey; nil deletes
}

func newOutbox(h Hook) *outbox {
	return &outbox{h.Format, h.Severity, h.delay(), map[alertKey]*alert{}, map[string]*delivery{}}
}

func urgency(s problems.Severity) int { return -slices.Index(problems.Severities, s) }

// inherit adds a problem that an earlier leader has delivered.
func (o *outbox) inherit(d delivery, now time.Time) {
	o.alerts[o.keyOf(d.Problem)] = &alert{delivery: d, state: firing, resolveAt: now.Add(max(takeoverDelay, d.ResolveDelay))}
}

// evidence is the part of one check that decides whether an alert may be resolved.
type evidence struct {
	worst       map[incident]problems.Severity
	unconfirmed map[incident]bool
	offline     map[string]bool // by node ID
	incomplete  bool            // a source of facts has failed
}

func collectEvidence(current, unconfirmed []problems.Problem) evidence {
	e := evidence{worst: map[incident]problems.Severity{}, unconfirmed: map[incident]bool{}, offline: map[string]bool{}}
	for _, p := range current {
		i := incidentOf(p)
		if worst, found := e.worst[i]; !found || urgency(p.Severity) > urgency(worst) {
			e.worst[i] = p.Severity
		}
		if p.Kind.MeansOffline() {
			e.offline[p.Subject.ID] = true
		}
		e.incomplete = e.incomplete || p.Kind == problems.CheckFailed && p.Node == ""
	}
	for _, p := range unconfirmed {
		e.unconfirmed[incidentOf(p)] = true
	}
	return e
}

// observe applies one check. See problems.Tracker for the unconfirmed conditions.
func (o *outbox) observe(current, unconfirmed []problems.Problem, now time.Time) {
	e := collectEvidence(current, unconfirmed)
	for _, p := range current {
		if urgency(p.Severity) >= urgency(o.least) {
			o.track(p, now)
		}
	}
	for key, a := range o.alerts {
		if a.state == due || a.state == firing {
			o.holdIfFailing(key, a, e, now)
		}
		switch {
		case now.Before(a.resolveAt):
		case a.state == pending, a.state == resolved && now.Sub(a.resolveAt) > flapWindow,
			a.state != firing && len(o.alerts) > maxUnsent:
			delete(o.alerts, key)
		}
	}
}

func (o *outbox) track(p problems.Problem, now time.Time) {
	key := o.keyOf(p)
	a := o.alerts[key]
	switch {
	case a == nil:
		a = &alert{firstSeen: now}
		o.alerts[key] = a
	case a.state == resolved:
		a.state, a.firstSeen, a.ResolveDelay = pending, now, flapDelay+2*now.Sub(a.resolveAt)
	case a.lastSeen.Equal(now): // another part of the same problem
		return
	}
	if a.lastSeen = now; a.state == firing {
		if a.Cause, a.Remedy = p.Cause, p.Remedy; key.kind != problems.ServiceDown {
			a.resolveAt = now // found again; a service stays held, because its next crash may be minutes away
		}
		return
	}
	a.Problem, a.resolveAt = p, now.Add(resolveDelay)
	lasted := max(0, cmp.Or(p.QuietSince, now).Sub(cmp.Or(p.Since, a.firstSeen)))
	if p.Silence.ID != "" || o.hasWorseAlert(key, now) {
		a.state = pending
	} else if lasted >= o.delay && now.Sub(a.firstSeen) >= confirmationTime(p) {
		a.state = due
	}
}

// confirmationTime returns how long this leader must have seen a problem, whatever the webhook's delay.
func confirmationTime(p problems.Problem) time.Duration {
	switch {
	case p.Kind == problems.CheckFailed && p.Node != "": // the node is usually about to be reported as down
		return time.Minute
	case p.Kind == problems.NetworkDegraded: // a node's first report can precede the start of its tunnel
		return time.Minute
	case slices.Contains(restartKinds, p.Kind):
		return checkInterval
	}
	return 0
}

// hasWorseAlert reports whether the receiver knows the same incident with a higher severity.
func (o *outbox) hasWorseAlert(key alertKey, now time.Time) bool {
	return slices.ContainsFunc(problems.Severities, func(s problems.Severity) bool {
		a := o.alerts[alertKey{key.incident, s}]
		return a != nil && urgency(s) > urgency(key.severity) && (a.state == due || a.state == firing) && now.Before(a.resolveAt)
	})
}

// holdIfFailing postpones an alert's resolution unless the check shows a recovery.
func (o *outbox) holdIfFailing(key alertKey, a *alert, e evidence, now time.Time) {
	node := cmp.Or(a.NodeID, a.Subject.ID)
	switch worst, present := e.worst[key.incident]; {
	case present && key.severity != "" && urgency(worst) < urgency(key.severity):
		a.holdUntil(a.lastSeen.Add(flapDelay)) // then the milder alert replaces it
	case present, e.unconfirmed[key.incident], e.incomplete && a.lastSeen.IsZero():
		a.holdUntil(now.Add(max(resolveDelay, min(o.delay, flapDelay), a.ResolveDelay)))
	case node != "" && e.offline[node] && !a.Kind.MeansOffline():
		a.holdUntil(now.Add(takeoverDelay))
	}
}

// changes returns all changes that the receiver lacks.
func (o *outbox) changes(now time.Time) Message {
	return Message{
		Firing:   o.list(func(a *alert) bool { return a.state == due }),
		Resolved: o.list(func(a *alert) bool { return a.state == firing && !now.Before(a.resolveAt) }),
	}
}

// active returns the delivered problems that still last.
func (o *outbox) active(now time.Time) []problems.Problem {
	return o.list(func(a *alert) bool { return a.state == firing && now.Before(a.resolveAt) })
}

// list returns the problems of the matching alerts, most urgent first.
func (o *outbox) list(matches func(*alert) bool) []problems.Problem {
	list := []problems.Problem{}
	for _, a := range o.alerts {
		if matches(a) {
			list = append(list, a.Problem)
		}
	}
	slices.SortFunc(list, func(a, b problems.Problem) int {
		return cmp.Or(urgency(b.Severity)-urgency(a.Severity), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Summary, b.Summary))
	})
	return list
}

func (o *outbox) markDelivered(m Message) {
	for _, p := range m.Firing {
		a := o.alerts[o.keyOf(p)]
		record := a.delivery
		record.Cause, record.Remedy, record.ServicesDown = "", "", nil // they can be long
		a.state, o.unrecorded[recordKey(p)] = firing, &record
	}
	for _, p := range m.Resolved {
		o.alerts[o.keyOf(p)].state, o.unrecorded[recordKey(p)] = resolved, nil
	}
}
