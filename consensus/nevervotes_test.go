package consensus

import (
	"os"
	"testing"
	"testing/synctest"
)

func TestNodeThatNeverVotesStoresNoLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, func(cfg *Config) { cfg.NeverVotes = true })
		n := c.run("worker")
		synctest.Wait()
		n.ObserveLeader(1, "leader", []string{"leader"})
		if role := n.Status().Role; role != NonMember {
			t.Errorf("role = %s, want %s", role, NonMember)
		}
		if files, err := os.ReadDir(c.dir("worker")); len(files) > 0 || err != nil && !os.IsNotExist(err) {
			t.Errorf("the data directory contains %v (error: %v), want it to be empty", files, err)
		}
	})
}
