package waves

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"muster/node/frameworks/definition"
)

// Decision is the next step of a rollout.
type Decision struct {
	Control Control
	Nodes   []Node          // the given nodes, with their next states
	Apply   map[string]bool // the Changing nodes that may restart now; the others only report
	Rollout Rollout         // without Kind
	Poll    bool            // progress is possible without any event
	Wake    time.Time       // otherwise, when to decide again; zero for never
}

type decider struct {
	Decision
	spec Spec
	now  time.Time
}

// Decide returns the next step of a rollout. The nodes must include all voters. It does not modify its arguments.
func Decide(spec Spec, c Control, nodes []Node, now time.Time) Decision {
	if spec.ID == "" {
		return Decision{Nodes: nodes, Rollout: Rollout{State: None, Actions: []Action{}, Nodes: []NodeStatus{}}}
	}
	d := decider{Decision{Control: c.ForChange(spec.ID), Nodes: slices.Clone(nodes), Apply: map[string]bool{}}, spec, now}
	d.updateTracks()
	d.pruneLeftovers()
	d.reviewSuspicion()
	d.Control.Stop = cmp.Or(d.Control.Stop, d.findTimeout())
	halt, reason := d.checkHalt()
	d.advanceStarted(halt == "")
	status := Running
	active := d.count(d.isActive) > 0
	if !active {
		d.finishBatch()
	}
	switch {
	case halt != "":
		status = halt
	case !active:
		status, reason = d.startBatch()
	}
	if (status == AwaitingOffline || status == AwaitingPromotion && reason != "") && d.count(d.isSlow) > 0 {
		status, reason = Running, ""
	}
	if status.IsFinished() {
		d.Control.Growth, d.Control.Stop = 0, ""
	}
	if status == AwaitingOffline && d.count(d.isHeld) > 0 {
		status, reason = AwaitingWindow, leftoverReason
	}
	d.Poll = status == Running || status == AwaitingQuorum
	for _, n := range d.Nodes {
		d.Poll = d.Poll || d.isActive(n) || d.isSlow(n)
		if n.State == Changing && n.Online {
			d.wakeAt(now.Add(overduePoll))
		} else if d.isHeld(n) {
			d.wakeNextMinute()
		}
		if n.State == Changing && halt == "" && d.inWindow(n) && !d.Control.Tracks[n.Peer].Late && MayRestart(n, d.Nodes) {
			d.Apply[n.Peer] = true
		}
	}
	d.describe(status, reason, nodes)
	return d.Decision
}

func (d *decider) count(matches func(Node) bool) (count int) {
	for _, n := range d.Nodes {
		if matches(n) {
			count++
		}
	}
	return count
}

func (d *decider) wakeAt(t time.Time) {
	if t.After(d.now) && (d.Wake.IsZero() || t.Before(d.Wake)) {
		d.Wake = t
	}
}

func (d *decider) wakeNextMinute() { d.wakeAt(d.now.Truncate(time.Minute).Add(time.Minute)) }

func (d *decider) inWindow(n Node) bool { return d.Control.WindowOf(n.Peer).Contains(d.now) }

// isHeld reports whether a node waits for the window of an earlier rollout.
func (d *decider) isHeld(n Node) bool {
	return n.Online && !d.Control.Leftovers[n.Peer].Window.Contains(d.now)
}

func isDone(n Node) bool { return n.State == Done }

// isDelayed reports whether a non-voter is due, but another rollout is restarting it. That takes a limited time.
func isDelayed(n Node) bool { return n.State == Pending && n.Busy && n.Role < Voter }

// isActive reports whether the next batch waits for a node.
func (d *decider) isActive(n Node) bool {
	return n.State.InProgress() && !d.Control.Tracks[n.Peer].Absent && !d.isSlow(n) && !d.hasFailed(n)
}

// isWaiting reports whether a node is online and needs its first or another attempt.
func (d *decider) isWaiting(n Node) bool {
	return n.Online && (n.State == Pending || n.State == Lost && !d.hasFailed(n)) && !d.isHeld(n)
}

// checkHalt returns why no node may restart now, or "".
func (d *decider) checkHalt() (_ Status, reason string) {
	c, failed := d.Control, d.count(d.usesBudget)
	isLive := func(n Node) bool { return d.isWaiting(n) || d.isActive(n) || d.isSlow(n) }
	isLiveLeftover := func(n Node) bool { return c.Leftovers[n.Peer].Window != nil && isLive(n) }
	due := d.count(func(n Node) bool { return n.State.isDue() && !d.hasFailed(n) })
	switch {
	case d.spec.Canceled:
		return Canceled, ""
	case c.Halt == Paused && d.spec.Blocker == "": // it also holds the next change
		return Paused, ""
	case due+failed == 0:
		return Complete, ""
	case d.spec.Blocker != "":
		return Stopped, d.spec.Blocker
	case c.Halt != "":
		return c.Halt, ""
	case failed > c.Policy.MaxFailures, due == 0 && d.count(isDone) == 0:
		return Stopped, ""
	case due == 0:
		return Complete, ""
	case c.Stop != "":
		return Stopped, c.Stop
	case c.Policy.Window.Contains(d.now), d.count(isLiveLeftover) > 0:
		return "", ""
	case d.count(isLive) == 0:
		return AwaitingOffline, ""
	}
	d.wakeNextMinute()
	return AwaitingWindow, ""
}

// advanceStarted clears prepared nodes to restart. It withdraws those that can no longer do so.
func (d *decider) advanceStarted(allowed bool) {
	for i, n := range d.Nodes {
		switch {
		case n.State != Preparing && n.State != Prepared:
		case !allowed || !d.inWindow(n) || !MayRestart(n, d.Nodes):
			d.move(i, Pending)
		case n.State == Prepared && (!d.isSlow(n) || d.count(d.isActive) == 0): // a slow node goes between two batches
			d.move(i, Changing)
		}
	}
}

func (d *decider) move(i int, to State) {
	n := &d.Nodes[i]
	t := Track{Losses: d.Control.Tracks[n.Peer].Losses}
	if n.State = to; to == Changing {
		t.Since = d.now
	} else if to == Preparing {
		t.PreparingSince = d.now
	}
	d.setTrack(n.Peer, t)
}

// startBatch starts the next nodes, moving on to later waves if necessary. No node may be active.
func (d *decider) startBatch() (_ Status, reason string) {
	for c := &d.Control; ; c.Wave++ {
		if d.count(d.isWaiting) == 0 {
			if d.count(isDelayed) > 0 {
				return Running, ""
			}
			return AwaitingOffline, ""
		}
		if d.now.Before(c.NotBefore) {
			d.wakeAt(c.NotBefore)
			return BetweenWaves, "the next wave starts at " + c.NotBefore.Format(time.RFC3339)
		}
		admitted := d.admittedNodes()
		if d.startSome(admitted) {
			return Running, ""
		}
		if c.Wave >= len(c.Policy.Waves) {
			return d.explainWait(admitted)
		}
		wave := c.Policy.Waves[c.Wave]
		size, _, ready := d.measure(wave)
		passed := size > 0 && 2*ready >= size
		switch {
		case slices.ContainsFunc(admitted, func(i int) bool { return !passed || !d.isRetry(d.Nodes[i]) }):
			return d.explainWait(admitted)
		case !passed:
			return AwaitingPromotion, fmt.Sprintf("only %d of the %d nodes of wave %d are done", ready, size, c.Wave+1)
		case wave.Manual:
			return AwaitingPromotion, ""
		}
		d.beginPause()
	}
}

func (d *decider) beginPause() {
	if pause := d.Control.Policy.Pause; pause > 0 {
		d.Control.NotBefore = d.now.Add(definition.Duration(pause))
	}
}

// measure returns the size of a wave, and how many matching nodes have begun and have succeeded.
func (d *decider) measure(w definition.Wave) (size, begun, ready int) {
	for _, n := range d.Nodes {
		if slices.Contains([]State{Excluded, Skipped, Diverged}, n.State) || !w.Matches(n.Labels) {
			continue
		}
		size++
		switch {
		case n.State == Done, n.State == Current:
			begun, ready = begun+1, ready+1
		case d.hasFailed(n), n.Online && (n.State != Pending || d.isRetry(n)):
			begun++
		}
	}
	return (size*w.Percent + 99) / 100, begun, ready
}

// admittedNodes returns the indexes of the waiting nodes that belong to the waves so far, in the order of their turns.
func (d *decider) admittedNodes() (order []int) {
	c := d.Control
	for i, n := range d.Nodes {
		if d.isWaiting(n) {
			order = append(order, i)
		}
	}
	if c.Suspicion.Batches > 0 { // nodes with similar names often share an uplink
		hash := func(i int) uint32 { return crc32.ChecksumIEEE([]byte(d.Nodes[i].Peer)) }
		slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(hash(a), hash(b)) })
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(d.Nodes[a].Role, d.Nodes[b].Role) })
	if c.Wave >= len(c.Policy.Waves) {
		return order
	}
	admitted := map[int]bool{}
	for _, w := range c.Policy.Waves[:c.Wave+1] {
		size, begun, _ := d.measure(w)
		begun += d.countAdmitted(w, admitted)
		for _, i := range order {
			if n := d.Nodes[i]; begun < size && !admitted[i] && !d.isRetry(n) && w.Matches(n.Labels) {
				admitted[i], begun = true, begun+1
			}
		}
	}
	return slices.DeleteFunc(order, func(i int) bool { return !admitted[i] && !d.isRetry(d.Nodes[i]) })
}

func (d *decider) countAdmitted(w definition.Wave, admitted map[int]bool) (count int) {
	for i := range admitted {
		if w.Matches(d.Nodes[i].Labels) {
			count++
		}
	}
	return count
}

// startSome starts several workers, or one member of the quorum. It reports whether it has started any node.
func (d *decider) startSome(admitted []int) bool {
	c, started, first, suspect := &d.Control, 0, Changing, d.isSuspect()
	if d.spec.Prepares {
		first = Preparing
	}
	for _, i := range admitted {
		n := d.Nodes[i]
		if started == d.maxBatch() || started > 0 && n.Role != Worker {
			break
		}
		if n.Role >= Voter && d.count(isDelayed) > 0 { // a leader that has rolled back may not continue the rollout
			break
		}
		retry := d.isRetry(n)
		if !retry && (len(c.Batch) > c.Growth || suspect) || !d.inWindow(n) ||
			d.now.Before(c.Tracks[n.Peer].RetryAt) || !MayRestart(n, d.Nodes) {
			continue
		}
		if !retry {
			c.Batch = append(c.Batch, n.Peer)
		}
		d.move(i, first)
		started++
	}
	return started > 0
}

func (d *decider) maxBatch() int {
	return cmp.Or(d.Control.Policy.WaveSize, d.spec.WaveSize, DefaultSize)
}

// explainWait returns why none of the admitted nodes has started.
func (d *decider) explainWait(admitted []int) (_ Status, reason string) {
	if d.isSuspect() {
		return Running, retryReason
	}
	if d.count(func(n Node) bool { return n.Role >= Voter && n.Busy }) == 0 &&
		slices.ContainsFunc(admitted, func(i int) bool { return !d.Nodes[i].Busy && !MayRestart(d.Nodes[i], d.Nodes) }) {
		return AwaitingQuorum, ""
	}
	return Running, ""
}

// describe fills in the Rollout. It shows the nodes as they are stored, because a decision may be only a dry run.
func (d *decider) describe(status Status, reason string, stored []Node) {
	c := d.Control
	r := Rollout{Target: d.spec.Target, State: status, Reason: reason, Started: d.spec.Started, Nodes: []NodeStatus{}}
	if r.Policy = c.Policy; len(c.Policy.Waves) > 0 {
		r.Wave, r.Waves = c.Wave+1, len(c.Policy.Waves)+1
	}
	for _, n := range stored {
		s := NodeStatus{Peer: n.Peer, Name: n.Name, State: n.State, Reason: n.Reason}
		switch {
		case n.State == Excluded:
			continue
		case n.State == Changing && d.hasFailed(n):
			s.State, s.Reason = Failed, fmt.Sprintf("it was not back and healthy within %v", d.deadline())
			if n.Reason != "" {
				s.Reason += ": " + n.Reason
			}
		case d.hasFailed(n), n.State == Lost && status == Stopped:
			s.State = Failed
		case c.Tracks[n.Peer].Absent:
			s.State, s.Reason = Offline, "it has not responded since its restart began"
		case !n.Online && (n.State == Pending || n.State == Lost):
			s.State = Offline
		case n.State == Pending && d.isHeld(n):
			s.Reason = "it waits for the window of an earlier rollout"
		case n.State == Pending && n.Busy:
			s.Reason = "another change is in progress"
		case n.State == Prepared:
			s.State = Preparing
		}
		r.Nodes = append(r.Nodes, s)
	}
	r.Actions = d.availableActions(status)
	d.Rollout = r
}

func (d *decider) availableActions(status Status) []Action {
	if d.spec.Canceled {
		return []Action{}
	}
	halted, failed := d.Control.Halt != "", d.count(d.hasFailed) > 0
	available := map[Action]bool{
		Pause:    !halted && status != Complete && status != Stopped,
		Resume:   halted || failed || status == Stopped || d.count(func(n Node) bool { return n.State == Diverged }) > 0,
		Promote:  status == AwaitingPromotion || status == BetweenWaves,
		Skip:     failed || status != Complete,
		Cancel:   status != Complete && status != Canceled,
		Rollback: d.spec.Reversible,
	}
	all := []Action{Pause, Resume, Promote, Skip, Cancel, Rollback}
	return slices.DeleteFunc(all, func(a Action) bool { return !available[a] })
}

// NextWave returns the Control that starts the next wave. Without force, the current wave must have passed.
func NextWave(spec Spec, c Control, nodes []Node, now time.Time, force bool) (Control, error) {
	c = c.ForChange(spec.ID)
	if now.Before(c.NotBefore) {
		c.NotBefore = time.Time{}
		return c, nil
	}
	if c.Wave >= len(c.Policy.Waves) {
		return c, errors.New("there is no further wave")
	}
	always := c // an admin promotes by day for the next night
	always.Policy.Window, always.Halt = nil, ""
	d := Decide(spec, always, nodes, now)
	if !force && d.Control.Wave == c.Wave && (d.Rollout.State != AwaitingPromotion || d.Rollout.Reason != "") {
		return c, fmt.Errorf("wave %d has not finished: use --force to start the next one anyway", c.Wave+1)
	}
	c.Wave++
	return c, nil
}
