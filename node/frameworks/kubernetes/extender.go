package kubernetes

import (
	"cmp"
	"slices"
	"time"
)

const (
	// offerWait is how long a filter request waits for offers. kube-scheduler handles no other pod in that time.
	offerWait = 200 * time.Millisecond
	// lookupTimeout is how long a request waits for its pod to be observed, or a bind request for an offer.
	lookupTimeout = 3 * time.Second
	// requestTimeout limits every request. It is shorter than kube-scheduler's timeout.
	requestTimeout = 25 * time.Second
)

// RequestID matches a Reply to its request.
type RequestID uint64

// A request is a pending call of kube-scheduler.
type request struct {
	id         RequestID
	pod        string
	received   time.Time
	candidates []string // set for Filter
	node       string   // set for Bind
}

// Filter requests a Reply with those of the given nodes that have resources for a pod.
func (s *Scheduler) Filter(now time.Time, id RequestID, podUID string, nodes []string) {
	s.addRequest(&request{id: id, pod: podUID, received: now, candidates: slices.Sorted(slices.Values(nodes))})
}

// Bind requests a task for a pod on a node. After a Reply without an error, the caller binds the pod to the node.
func (s *Scheduler) Bind(now time.Time, id RequestID, podUID, node string) {
	s.addRequest(&request{id: id, pod: podUID, received: now, node: node})
}

func (s *Scheduler) addRequest(r *request) {
	if earlier := s.requests[r.pod]; earlier != nil {
		s.reply(earlier, Reply{Error: "superseded by another request for the same pod"})
	}
	s.requests[r.pod] = r
}

func (s *Scheduler) reply(r *request, reply Reply) {
	reply.Request = r.id
	s.emit(reply)
	delete(s.requests, r.pod)
}

func (s *Scheduler) expireRequests() {
	for _, r := range sorted(s.requests) {
		timeout, message := requestTimeout, "timed out waiting for the pod's muster task"
		if p := s.pods[r.pod]; !s.synced() {
			timeout, message = lookupTimeout, "muster is not connected to the API server"
		} else if r.node == "" || p == nil {
			timeout, message = time.Second, "muster has not observed the pod as pending"
		}
		if s.reached(r.received.Add(timeout)) {
			s.reply(r, Reply{Error: message})
		}
	}
}

// filterNodes replies to a filter request once a candidate has resources, or once offers have had time to arrive. If
// blocked is not empty, it is the reason why no node may pass.
func (s *Scheduler) filterNodes(p *pod, r *request, blocked string) {
	start := s.wantOffers("place", p.uid)
	if p.candidates != nil && !slices.Equal(p.candidates, r.candidates) {
		s.wantOffers("filter", p.uid) // offers for the new candidates may have been declined
	}
	needs := s.needs(p)
	reply, shortage := Reply{Rejected: map[string]string{}}, cmp.Or(blocked, s.shortage(needs[len(needs)-1]))
	for _, name := range r.candidates {
		n := s.nodes[name]
		if n == nil || !n.schedulable() {
			reply.Rejected[name] = "node(s) were not available in muster"
		} else if !p.matchesVerifiedLabels(n) {
			reply.Rejected[name] = "node(s) had labels that muster has not assigned"
		} else if !p.allowsPool(n) {
			reply.Rejected[name] = "node(s) were in a pool that the namespace's group may not use"
		} else if _, fits := s.agent(n.Agent).spare.choose(needs); fits && blocked == "" || p.hasTaskOn(n) {
			reply.Nodes = append(reply.Nodes, name)
		} else {
			reply.Rejected[name] = shortage
		}
	}
	if len(reply.Nodes) == 0 && !s.reached(start.Add(offerWait)) {
		return
	}
	s.reply(r, reply)
	p.candidates, p.passedAt, p.ignoreUntil = r.candidates, time.Time{}, time.Time{}
	if len(reply.Nodes) > 0 {
		p.candidates, p.passedAt = reply.Nodes, s.now
	}
	s.forget("retry pod", p.uid)
	s.forget("retry ignored", p.uid)
}

func (p *pod) hasTaskOn(n *node) bool { return p.task != nil && p.task.Node == n.Name }

// bindPod launches the task for a bind request, and replies when the task runs.
func (s *Scheduler) bindPod(p *pod, r *request) {
	switch n := s.nodes[r.node]; {
	case n == nil || !n.schedulable() || !p.allowsPool(n):
		s.reply(r, Reply{Error: "node " + r.node + " is not available in muster"})
	case s.volumeObstacle(p) != "":
		s.reply(r, Reply{Error: s.volumeObstacle(p)})
	case p.hasTaskOn(n):
		if p.task.running {
			s.reply(r, Reply{})
			s.lasted("unbound", p.task.ID, bindingTimeout)
		}
	default:
		if err := s.chargeQuota(p.Namespace, p.quotaCost()); err != nil {
			s.reply(r, Reply{Error: err.Error()})
		} else if !s.launchPod(p, n) && s.reached(r.received.Add(lookupTimeout)) {
			s.reply(r, Reply{Error: cmp.Or(p.failure.message, s.shortage(p.request()))})
		}
	}
}
