package p2p_test

import (
	"testing"

	"muster/p2p"
	"muster/p2p/p2ptest"
)

func TestNotifyingTheLeaderKeepsTheDaemonsRecord(t *testing.T) {
	c := p2ptest.New(t, 1, nil)
	c.Stop(0)
	m, err := p2p.New(p2p.Config{Dir: c.Dir(0), NoMDNS: true})
	if err == nil {
		err = m.NotifyLeader(t.Context(), "test/1")
	}
	if err == nil {
		err = m.AnnounceRecord() // as when a peer sends the daemon's last record
	}
	if record, _ := m.Directory().OwnAnnouncements(); err != nil || record != nil {
		t.Errorf("got the announcement %v and the error %v", record, err)
	}
}
