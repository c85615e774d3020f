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
	renewSoon     = 2 * time.Second // retry delay during a CA rotation, used instead of renewPause
	renewSoonMax  = renewPause / 2
	renewEach     = 20 * time.Millisecond // average spacing between nodes when all members renew together
)

// renewDue returns when to renew a certificate: after a third of its lifetime, plus jitter so that nodes that joined
// together do not renew at the same time.
func renewDue(c *identity.Certificate) time.Time {
	third := c.NotAfter.Sub(c.NotBefore.Add(identity.Skew)) / 3
	return c.NotAfter.Add(-2 * third).Add(rand.N(third/10 + 1))
}

// renewCertificateLoop renews this node's certificate whenever that is due, until ctx is done.
func (m *Mesh) renewCertificateLoop(ctx context.Context) error {
	pause := renewPause
	for due := renewDue(m.id.Certificate()); ; {
		// Wake up periodically, because the clock can jump.
		t := time.NewTimer(max(0, min(time.Until(due), renewPauseMax)))
		select {
		case <-ctx.Done():
			t.Stop()
			return nil
		case <-m.renewing:
			t.Stop()
			// Schedule an urgent renewal, unless the short pause shows that one is already scheduled.
			if pause > renewSoonMax {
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
			// Announce the leadership and the record again, because both announcements contain the certificate.
			if err := m.announceLeadership(); err != nil {
				m.log.Warn("failed to announce leadership", "err", err)
			}
			m.republishRecord()
		default:
			m.log.Warn("failed to renew certificate, will retry", "until", m.id.Certificate().NotAfter, "err", err)
			due = time.Now().Add(pause)
			if pause = min(2*pause, renewPauseMax); m.certificateOutdated() {
				pause = min(pause, renewPause)
			}
		}
	}
}

// renewSpread returns a random delay that spreads the renewals of all members over time.
func (m *Mesh) renewSpread() time.Duration {
	return rand.N(time.Duration(1+m.directory.Size()) * renewEach)
}

// renew requests a new certificate from the leader and stores it.
func (m *Mesh) renew(ctx context.Context) error {
	raw, err := m.admission.Renewal(ctx)
	if err != nil {
		return err
	}
	return m.id.Renew(raw)
}
