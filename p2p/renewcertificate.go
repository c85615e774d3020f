package p2p

import (
	"context"
	"math/rand/v2"
	"time"

	"muster/p2p/identity"
)

const (
	renewPause    = time.Minute
	renewPauseMax = time.Hour
	renewSoon     = 2 * time.Second // the same, of a certificate whose authority is changed
	renewSoonMax  = renewPause / 2
	renewEach     = 20 * time.Millisecond // apart, if all members renew at once
)

// renewDue is when a certificate is to be renewed: after a third of its time, and a
// bit, so that nodes that joined together do not all come at once.
func renewDue(c *identity.Certificate) time.Time {
	third := c.NotAfter.Sub(c.NotBefore.Add(identity.Skew)) / 3
	return c.NotAfter.Add(-2 * third).Add(rand.N(third/10 + 1))
}

// keepCertificate is the goroutine that renews this node's certificate, for as long
// as the mesh runs.
func (m *Mesh) keepCertificate(ctx context.Context) error {
	pause := renewPause
	for due := renewDue(m.id.Certificate()); ; {
		t := time.NewTimer(max(0, min(time.Until(due), renewPauseMax))) // looked at now and then: clocks jump
		select {
		case <-ctx.Done():
			t.Stop()
			return nil
		case <-m.renewing:
			t.Stop()
			if pause > renewSoonMax { // else it is being asked for already
				pause, due = renewSoon, time.Now().Add(m.renewSpread())
			}
			continue
		case <-t.C:
		}
		if time.Now().Before(due) {
			continue
		}
		err := m.renew(ctx)
		switch {
		case ctx.Err() != nil:
			return nil
		case err == nil:
			pause, due = renewPause, renewDue(m.id.Certificate())
			_, by := m.id.Certificate().Issued()
			m.log.Info("certificate renewed", "until", m.id.Certificate().NotAfter, "authority", by)
			m.tellRecord() // with it
		default:
			m.log.Warn("certificate not renewed yet", "until", m.id.Certificate().NotAfter, "err", err)
			due = time.Now().Add(pause)
			if pause = min(2*pause, renewPauseMax); m.outdated() {
				pause = min(pause, renewPause)
			}
		}
	}
}

// renewSpread is chance's share of the time that all members take who renew at once.
func (m *Mesh) renewSpread() time.Duration {
	return rand.N(time.Duration(1+len(m.directory.Nodes())) * renewEach)
}

// renew gets a new certificate from the leader and keeps it.
func (m *Mesh) renew(ctx context.Context) error {
	raw, err := m.admission.Renewal(ctx)
	if err != nil {
		return err
	}
	return m.id.Renew(raw)
}
