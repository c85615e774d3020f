package offers_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/offers"
	"muster/offers/acl"
	"muster/offers/resource"
	"muster/offers/tenant"
)

const nodeWithPorts = twoCPUs + `resources{name:"mem" type:SCALAR scalar{value:1024}}
	resources{name:"ports" type:RANGES ranges{range{begin:31000 end:31999}}}`

// newSharingCluster returns a cluster with one agent, which is offered to the framework m-0000 of /shop.
func newSharingCluster(t *testing.T) *groupCluster {
	c := newGroupCluster(t)
	c.addAgent(nodeWithPorts)
	c.subscribe("ann", "s", "", "")
	c.expectOffered(2)
	return c
}

func (c *groupCluster) wait(d time.Duration) {
	for end := c.now.Add(d); c.now.Before(end); {
		c.now = c.now.Add(250 * time.Millisecond)
		c.step(offers.Tick{})
		if err := c.Allocator.Verify(); err != nil {
			c.t.Fatal(err)
		}
	}
}

// waitForService subscribes the service scheduler, which reports a need of /bank.
func (c *groupCluster) waitForService() {
	c.send(fmt.Sprintf(`subscribe{session_id:"b" principal:%q call{type:SUBSCRIBE
		subscribe{framework_info{user:"root" name:"marathon" principal:%[1]q}}}}`, acl.BuiltInPrincipal))
	c.send(`call{session_id:"b" call{framework_id{value:"m-0001"} type:REQUEST
		request{needs{role:"*" group:"/bank" tasks:1 ` + twoCPUs + `}}}}`)
}

func (c *groupCluster) shareOf(group string) (share, weight float64) {
	for _, competitor := range c.Shares() {
		if competitor.Name == group {
			return competitor.Share, competitor.Weight
		}
	}
	return 0, 0
}

func TestKeptOfferIsRescindedOnlyWhenOtherWorkWaits(t *testing.T) {
	c := newSharingCluster(t)
	if c.wait(20 * time.Second); strings.Contains(c.events, "RESCIND") {
		t.Fatalf("the offer was rescinded although nothing waits: %s", c.events)
	}
	c.waitForService()
	c.wait(2 * time.Second)
	c.expectEvent("RESCIND")
	if last := c.offered[len(c.offered)-1]; last.GetGroup() != "/bank" || resource.Of(last.Resources...).Scalar("cpus") != 2000 {
		t.Errorf("got %v, want the agent for /bank", last)
	}
}

func TestGroupHasTimeToAnswerANeededOffer(t *testing.T) {
	c := newSharingCluster(t)
	if share, _ := c.shareOf("/shop"); share != 0 {
		t.Errorf("an offer counts as a use of %v", share)
	}
	c.waitForService()
	if c.wait(1500 * time.Millisecond); strings.Contains(c.events, "RESCIND") {
		t.Errorf("the offer was rescinded too early: %s", c.events)
	}
}

func TestGroupsFrameworksLeaveHalfOfTheFreePorts(t *testing.T) {
	c := newSharingCluster(t)
	ports := resource.Of(c.offered[0].Resources...).Named("ports").Unallocate()
	if ports.Count("ports") != 500 {
		t.Fatalf("got %v, want 500 ports", ports)
	}
	c.launch("t", fmt.Sprintf(`resources{name:"cpus" type:SCALAR scalar{value:0.1}} resources{%v}`, ports.Proto()[0]))
	c.wait(10 * time.Second)
	if len(c.offered) != 1 || resource.Of(c.offered[0].Resources...).Count("ports") != 0 {
		t.Errorf("got %v, want one offer without ports", c.offered)
	}
}

func TestSharesFollowTasksWeightsAndAdoption(t *testing.T) {
	c := newGroupCluster(t)
	c.addAgent(nodeWithPorts)
	c.subscribe("ann", "s", "", "")
	c.launch("t", `resources{name:"cpus" type:SCALAR scalar{value:1}}`)
	c.call("type:SUPPRESS")
	c.store(tenant.Store, "/shop", `{"weight":3,"allow":["no-image"]}`)
	if share, weight := c.shareOf("/shop"); share != 0.5 || weight != 3 {
		t.Errorf("got the share %v and the weight %v, want 0.5 and 3", share, weight)
	}
	if share, _ := c.shareOf("*"); share != 0 {
		t.Errorf("the role * has the share %v, want none", share)
	}
	c.call("type:TEARDOWN")
	c.step(offers.AgentDisconnected{Link: c.links})
	c.store(tenant.Store, "/shop", `{}`)
	if c.wait(20 * time.Minute); len(c.Shares()) > 0 {
		t.Errorf("got %+v, want nothing left", c.Shares())
	}
}

func TestOnlyBuiltInSchedulersReportNeeds(t *testing.T) {
	c := newSharingCluster(t)
	c.call(`type:REQUEST request{needs{role:"*" group:"/bank" tasks:1 ` + twoCPUs + `}}`)
	if _, weight := c.shareOf("/bank"); weight != 0 {
		t.Errorf("a framework of /shop competes as /bank: %+v", c.Shares())
	}
}
