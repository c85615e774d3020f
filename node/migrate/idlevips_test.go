package migrate

import (
	"testing"
	"testing/synctest"
)

func TestIdleVIPsOfOlderClustersAreKeptFromTheUpgrade(t *testing.T) {
	const (
		old     = `{"address":"10.214.0.1","idle_since":"1999-01-01T00:00:00Z","unknown":1}`
		renewed = `{"address":"10.214.0.1","idle_since":"1999-12-31T23:00:00Z","unknown":1}`
		recent  = `{"address":"10.214.0.2","idle_since":"1999-12-31T23:30:00Z"}`
		used    = `{"address":"10.214.0.3"}`
	)
	synctest.Test(t, func(t *testing.T) { // its clock starts with the year 2000
		for edition, want := range map[string]string{"0": renewed, "1": renewed, "2": old} {
			s := stateWith(t, put("version", "edition", []byte(edition)), put("network", "vip/old", []byte(old)),
				put("network", "vip/recent", []byte(recent)), put("network", "vip/used", []byte(used)))
			migrateState(t, s)
			for name, want := range map[string]string{"old": want, "recent": recent, "used": used} {
				if got := string(s.Entry("network", "vip/"+name)); got != want {
					t.Errorf("edition %s: got %s, want %s", edition, got, want)
				}
			}
		}
	})
}
