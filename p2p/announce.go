package p2p

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"muster/p2p/directory"
)

// Publish sets the record that this node announces about itself. An empty name defaults to the configured name.
func (m *Mesh) Publish(r directory.Record) error {
	if r.Name == "" {
		r.Name = m.cfg.Name
	}
	if err := directory.CheckRecord(&r, nil); err != nil {
		return fmt.Errorf("publish: %w", err)
	}
	m.mu.Lock()
	m.record = r
	m.mu.Unlock()
	if m.host.Up() {
		if err := m.announceRecord(); err != nil {
			return fmt.Errorf("publish: %w", err)
		}
		poke(m.announceNow)
	}
	return nil
}

// Announce announces this node as the leader, and repeats the announcement until Resign is called or a newer leader is
// known. Call it again when the voters change. The mesh must be running.
func (m *Mesh) Announce(l directory.Leadership) error {
	if !m.host.Up() {
		return errors.New("announce: the mesh is not running yet")
	}
	l = l.Clone()
	if m.applyRotation(l.Handover, nil) { // the warrant may be signed by the CA that this handover introduces
		m.republishRecord()
	}
	if err := m.setRemoved(&l); err != nil {
		return fmt.Errorf("announce: %w", err)
	}
	m.mu.Lock()
	m.leading = &l
	m.mu.Unlock()
	if err := m.announceLeadership(); err != nil {
		return fmt.Errorf("announce: %w", err)
	}
	poke(m.announceNow)
	return nil
}

// Resign stops announcing this node as the leader. Other nodes keep the last announcement until they learn of a newer
// leader.
func (m *Mesh) Resign() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.leading = nil
}

func (m *Mesh) nextSequence() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sequence = max(m.sequence+1, uint64(m.cfg.Clock().UnixNano()))
	return m.sequence
}

// announceRecord signs a new announcement of this node's record and adds it to the local directory.
func (m *Mesh) announceRecord() error {
	m.announcing.Lock() // concurrent calls could give an older record the higher sequence number
	defer m.announcing.Unlock()
	m.mu.Lock()
	r := m.record
	m.mu.Unlock()
	_, newest := m.id.Authorities()
	a := &directory.Announcement{Sequence: m.nextSequence(), Record: &r, Addresses: m.reach.Addresses(), Reach: m.reach.Verdict(), Trusts: newest, Asks: true}
	if err := a.Seal(m.id); err != nil {
		return err
	}
	_, err := m.directory.Apply(a, false, time.Now())
	return err
}

// announceLeadership creates a new leadership announcement if this node is the leader.
func (m *Mesh) announceLeadership() error {
	l, news, err := m.renewLeadership()
	if l == nil || err != nil {
		return err
	}
	m.followRotation(l.Leadership)
	if news {
		m.onAnnouncementChanged(l)
	}
	return nil
}

// renewLeadership signs a new leadership announcement and adds it to the local directory. If the directory already
// knows a newer leader, this node stops announcing itself.
func (m *Mesh) renewLeadership() (a *directory.Announcement, news bool, err error) {
	m.announcing.Lock() // otherwise the lower of two concurrent sequence numbers would look like a lost leadership
	defer m.announcing.Unlock()
	m.mu.Lock()
	leading := m.leading
	m.mu.Unlock()
	if leading == nil {
		return nil, false, nil
	}
	l := *leading
	l.Silent = m.directory.Silent(time.Now())
	a = &directory.Announcement{Sequence: m.nextSequence(), Leadership: &l}
	if err := a.Seal(m.id); err != nil {
		return nil, false, err
	}
	news, err = m.directory.Apply(a, false, time.Now())
	if errors.Is(err, directory.ErrStale) {
		m.mu.Lock()
		if m.leading == leading { // unless Announce has replaced it in the meantime
			m.leading = nil
		}
		m.mu.Unlock()
	}
	return a, news, err
}

// announceLoop gossips this node's announcements whenever they change, and repeats them periodically.
func (m *Mesh) announceLoop(ctx context.Context, g *gossip) error {
	lead, record := time.NewTicker(directory.LeadershipEvery), time.NewTimer(0)
	defer lead.Stop()
	defer record.Stop()
	var soon []time.Duration // delays of the next record announcements, before the normal interval applies again
	var sent [2]uint64       // sequence numbers of the last record and the last leadership that were sent
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-m.announceNow:
		case <-m.reach.Changed():
			if err := m.announceRecord(); err != nil {
				m.log.Warn("failed to announce node record", "err", err)
			}
		case <-lead.C:
			if err := m.announceLeadership(); err != nil && !errors.Is(err, directory.ErrStale) {
				m.log.Warn("failed to announce leadership", "err", err)
			}
		case <-record.C:
			if err := m.announceRecord(); err != nil {
				m.log.Warn("failed to announce node record", "err", err)
			}
			every := m.directory.Interval()
			if len(soon) > 0 {
				every, soon = soon[0], soon[1:]
			}
			record.Reset(every + rand.N(every/5))
		case <-m.reannounce:
			// Nodes that are not connected to this one yet, such as those that joined at the same time, learn about it
			// only through gossip, and have missed everything it sent earlier. So repeat the record a few times. When
			// many nodes connect at once this case fires often, so triggers are coalesced over a period that grows with
			// the cluster size. Otherwise the gossip would starve the handshakes.
			if len(soon) == 0 {
				record.Reset(directory.FirstMeeting)
			}
			later := m.directory.Meeting()
			soon = []time.Duration{5 * later, 15 * later}
		}
		for i, a := range m.directory.Own() {
			if a == nil || a.Sequence == sent[i] {
				continue
			}
			sent[i] = a.Sequence
			if err := g.topic.Publish(ctx, a.Raw); err != nil && ctx.Err() == nil {
				m.log.Warn("failed to send announcement", "err", err)
			}
		}
	}
}

// poke wakes the goroutine that waits on c, without blocking. The signal stays pending if nothing is waiting yet.
func poke(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
