package consensus

import (
	"maps"
	"testing"
	"time"
)

func TestIdleQuorumSendsLittle(t *testing.T) {
	virtualCluster(t, 6, func(t *testing.T, c *cluster) {
		time.Sleep(10 * time.Second)
		c.net.mu.Lock()
		clear(c.net.traffic)
		c.net.mu.Unlock()
		const seconds = 60
		for range seconds * 10 {
			time.Sleep(100 * time.Millisecond)
			for id, n := range c.nodes {
				if st := n.Status(); st.Role != NonMember && st.Leader == "" {
					t.Fatalf("node %s (role %s) does not know the leader", id, st.Role)
				}
			}
		}
		c.net.mu.Lock()
		traffic := maps.Clone(c.net.traffic)
		c.net.mu.Unlock()
		limits := map[Role]int{Leader: 1900, Voter: 1000, Standby: 60, NonMember: 0} // bytes per second
		for id, n := range c.nodes {
			if role, rate := n.Status().Role, traffic[id]/seconds; rate > limits[role] {
				t.Errorf("idle node %s (role %s) sends and receives %d B/s, want at most %d",
					id, role, rate, limits[role])
			}
		}
	})
}

// A restarted node applies its log only after the leader has sent the commit index again.
func TestRestartedMemberOfIdleQuorumAppliesItsLog(t *testing.T) {
	virtualCluster(t, 4, func(t *testing.T, c *cluster) {
		leader := c.leader(time.Second)
		if err := propose(leader, memberOp("x")); err != nil {
			t.Fatal(err)
		}
		for _, id := range c.others(leader) {
			time.Sleep(10 * time.Second)
			c.kill(id)
			n := c.run(id)
			c.until(5*time.Second, "the state of "+id, func() bool { return n.State().Member("x") != nil })
		}
	})
}

func TestDeadStandbyIsReplaced(t *testing.T) {
	virtualCluster(t, 6, func(t *testing.T, c *cluster) {
		time.Sleep(10 * time.Second)
		leader := c.leader(time.Second)
		dead := leader.Status().Standbys[0].ID
		c.net.isolate(dead, true)
		c.until(5*time.Second, "another standby", func() bool {
			standbys := leader.Status().Standbys
			return len(standbys) == 2 && !isMember(standbys, dead)
		})
	})
}
