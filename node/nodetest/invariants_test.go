package nodetest

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"muster/isolate"
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/offers/resource"
	"muster/offers/view"
)

// truth observes a simulated cluster and records what really happened in it, including violations of invariants.
type truth struct {
	start time.Time

	mu     sync.Mutex
	wrongs []string
	did    []string
	terms  map[uint64]string       // the leader of each term
	ran    map[string][]isolate.ID // the containers of each task
	acked  []string                // registry operations that were confirmed
}

func newTruth() *truth {
	return &truth{start: time.Now(), terms: map[uint64]string{}, ran: map[string][]isolate.ID{}}
}

// violation records a violated invariant.
func (t *truth) violation(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := fmt.Sprintf(format, args...); len(t.wrongs) < 20 && !slices.Contains(t.wrongs, s) {
		t.wrongs = append(t.wrongs, s)
		t.did = append(t.did, fmt.Sprintf("%v WRONG: %s", time.Since(t.start).Round(time.Millisecond), s))
	}
}

func (t *truth) all() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.wrongs)
}

func (t *truth) note(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.did = append(t.did, fmt.Sprintf("%v %s", time.Since(t.start).Round(time.Millisecond), fmt.Sprintf(format, args...)))
}

// leads records the leader of a term, and checks that the term has no other leader.
func (t *truth) leads(node string, term uint64) {
	t.note("%s leads in term %d", node, term)
	t.mu.Lock()
	who := t.terms[term]
	t.terms[term] = node
	t.mu.Unlock()
	if who != "" && who != node {
		t.violation("I1: %s and %s both led in term %d", who, node, term)
	}
}

// leaders returns the number of leaders so far.
func (t *truth) leaders() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.terms)
}

// started records that a container was started. The test uses a task's ID as its command, which identifies the task.
func (t *truth) started(n *node, s isolate.Spec) {
	task := s.Command.GetValue()
	t.mu.Lock()
	t.ran[task] = append(t.ran[task], s.ID)
	runs := len(t.ran[task])
	t.mu.Unlock()
	if runs > 1 {
		t.violation("I5: task %s was run %d times", task, runs)
	}
	var used int64
	for _, id := range n.driver.Running() {
		if s, ok := n.driver.Spec(id); ok {
			used += s.Resources.Scalar("cpus")
		}
	}
	if used > 4000 {
		t.violation("I2: %s runs containers with %d millicores on 4 CPUs", n.id, used)
	}
}

func (t *truth) hasRun(task string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.ran[task]) > 0
}

// checkOvercommit checks that no agent is overcommitted in any leader's view.
func (c *cluster) checkOvercommit() {
	for _, n := range c.nodes {
		if d := n.running(); d != nil {
			if v := d.view(); v != nil {
				c.checkBooks(v)
			}
		}
	}
}

// view returns the daemon's own view if it is the leader, and nil otherwise.
func (d *daemon) view() *view.View {
	r, _ := d.master.Leading()
	if r == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(d.ctx, time.Millisecond)
	defer cancel()
	v, err := r.Snapshot(ctx)
	if err != nil {
		return nil
	}
	return v
}

func (c *cluster) checkBooks(v *view.View) {
	used := map[string]resource.Set{}
	add := func(agent string, rs []*mesos.Resource) {
		set, err := resource.FromProto(rs)
		if err != nil {
			c.truth.violation("resources of %s: %v", agent, err)
		}
		used[agent] = used[agent].Add(set.Unallocate())
	}
	for _, o := range v.Offers() {
		add(o.GetAgentId().GetValue(), o.GetResources())
	}
	for _, t := range v.Tasks() {
		if !t.GetState().Terminal() {
			add(t.GetAgentId().GetValue(), t.GetResources())
		}
	}
	for _, a := range v.Agents() {
		id := a.GetAgentInfo().GetId().GetValue()
		total, err := resource.FromProto(a.GetTotalResources())
		if err != nil || !total.Contains(used[id]) {
			c.truth.violation("I2: agent %s has %v, but %v is offered and allocated (%v)", id, total, used[id], err)
		}
	}
}

// proposeLoop repeatedly commits an operation through any node that considers itself the leader, until ctx is canceled.
func (c *cluster) proposeLoop(ctx context.Context) {
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	for i := 0; ; i++ {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		for _, n := range c.nodes {
			id := fmt.Sprintf("op%d-%s", i, n.id)
			if d := n.running(); d != nil {
				d.quorum.Propose(&registry.Op{Op: &registry.Op_AdmitMember{AdmitMember: &registry.AdmitMember{PeerId: new(id)}}}, func(err error) {
					if err == nil && !d.killed() {
						c.truth.mu.Lock()
						defer c.truth.mu.Unlock()
						c.truth.acked = append(c.truth.acked, id)
					}
				})
			}
		}
	}
}

// replicasEqual reports whether all nodes have the same replicated state.
func (c *cluster) replicasEqual() bool {
	var first []byte
	for _, n := range c.nodes {
		b, err := n.running().quorum.State().Encode()
		if err != nil {
			c.truth.violation("registry of %s: %v", n.id, err)
		}
		if first == nil {
			first = b
		}
		if !bytes.Equal(first, b) {
			return false
		}
	}
	return true
}

// checkRegistry checks that every node's replicated state contains all confirmed operations.
func (c *cluster) checkRegistry(framework string) {
	for _, n := range c.nodes {
		state := n.running().quorum.State()
		c.truth.mu.Lock()
		acked := slices.Clone(c.truth.acked)
		c.truth.mu.Unlock()
		for _, id := range acked {
			if state.Member(id) == nil {
				c.truth.violation("I4: %s lacks %s, which was acknowledged", n.id, id)
				break
			}
		}
		if state.Framework(framework) == nil {
			c.truth.violation("I4: %s does not know framework %s", n.id, framework)
		}
	}
}
