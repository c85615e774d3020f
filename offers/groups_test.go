package offers_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"muster/offers"
	"muster/offers/acl"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/registry/gate"
	"muster/offers/resource"
	"muster/offers/tenant"
)

// groupCluster is a master whose user ann is a deployer in the group /shop, which has a quota of three CPUs.
type groupCluster struct {
	*offers.Master
	t       *testing.T
	now     time.Time
	state   *registry.State
	events  string // all that frameworks have received
	offered []*mesos.Offer
	links   offers.Link

	launched []*mesos.TaskInfo
}

func newGroupCluster(t *testing.T) *groupCluster {
	c := &groupCluster{t: t, now: time.Unix(1e9, 0), state: registry.NewState()}
	c.elect()
	c.store(acl.UsersStore, "ann", `{"role":"deployer","group":"/shop"}`)
	c.store(tenant.Store, "/shop", `{"quota":{"cpus":3},"allow":["no-image"]}`)
	return c
}

func (c *groupCluster) elect() {
	c.Master, c.offered, c.links = offers.New(offers.Config{MasterID: "m", Elected: c.now}, c.state.Clone()), nil, 1
	c.step(offers.Start{})
	c.step(offers.GatewayConnected{Link: 1})
	c.useForServices(0)
}

func (c *groupCluster) step(in offers.Input) {
	for _, e := range append(c.Step(c.now, in), c.Step(c.now, offers.Tick{})...) {
		switch e := e.(type) {
		case offers.Propose:
			c.step(offers.Committed{Op: e.Op, Err: c.state.Apply(e.Op)})
		case offers.ToAgent:
			c.launched = append(c.launched, e.Message.GetRunTask().GetTasks()...)
		case offers.ToGateway:
			c.events += e.Message.String()
			c.offered = append(c.offered, e.Message.GetEvent().GetEvent().GetOffers().GetOffers()...)
		}
	}
}

func (c *groupCluster) store(store, key, value string) {
	op := registry.UpdateEntriesOp(&registry.Entry{Store: &store, Key: &key, Value: []byte(value)})
	c.step(offers.Committed{Op: op, Err: c.state.Apply(op)})
}

func (c *groupCluster) useForServices(cpus float64) {
	c.step(offers.BuiltInUsage{Group: "/shop", Ordinary: tenant.NewAmounts(cpus, 0, 0, 0)})
}

func (c *groupCluster) parse(m proto.Message, text string) {
	c.t.Helper()
	if err := (prototext.UnmarshalOptions{AllowPartial: true}).Unmarshal([]byte(text), m); err != nil {
		c.t.Fatal(err)
	}
}

const twoCPUs = `resources{name:"cpus" type:SCALAR scalar{value:2}}`

func (c *groupCluster) addAgent(info string) {
	c.links++
	m := &protocol.AgentToMaster{}
	c.parse(m, fmt.Sprintf(`register{agent{hostname:"h%d" %s}
		capabilities{type:TASK_RESOURCE_LIMITS}}`, c.links, info))
	c.step(offers.AgentConnected{Link: c.links, Peer: fmt.Sprint("peer", c.links)})
	c.step(offers.FromAgent{Link: c.links, Message: m})
}

func (c *groupCluster) send(text string) {
	m := &protocol.GatewayToMaster{}
	c.parse(m, text)
	c.events = ""
	c.step(offers.FromGateway{Link: 1, Message: m})
}

func (c *groupCluster) subscribe(user, session, id, info string) {
	if id != "" {
		id, info = `framework_id{value:"`+id+`"}`, info+` id{value:"`+id+`"}`
	}
	c.send(fmt.Sprintf(`subscribe{session_id:%q principal:%q call{type:SUBSCRIBE %s
		subscribe{framework_info{user:"root" name:"f" %s}}}}`, session, user, id, info))
}

func (c *groupCluster) call(text string) {
	c.send(`call{session_id:"s" principal:"ann" call{framework_id{value:"m-0000"} ` + text + `}}`)
}

func (c *groupCluster) launch(id, more string) {
	o := c.offered[0]
	c.offered = c.offered[1:]
	c.call(fmt.Sprintf(`type:ACCEPT accept{offer_ids{%v} operations{type:LAUNCH launch{task_infos{name:"t"
		task_id{value:%q} agent_id{%v} command{value:"true"} %s}}}}`, o.Id, id, o.AgentId, more))
}

func (c *groupCluster) expectEvent(want string) {
	c.t.Helper()
	if !strings.Contains(c.events, want) {
		c.t.Errorf("got %s, want %q", c.events, want)
	}
}

func (c *groupCluster) expectOffered(cpus int64) {
	c.t.Helper()
	var sum int64
	for _, o := range c.offered {
		sum += resource.Of(o.Resources...).Scalar("cpus")
	}
	if sum != cpus*1000 {
		c.t.Fatalf("got offers of %d millicpus, want %d CPUs", sum, cpus)
	}
}

func TestGroupIsOfferedTheRestOfItsQuota(t *testing.T) {
	c := newGroupCluster(t)
	c.useForServices(2)
	c.subscribe("ann", "s", "", "")
	c.subscribe("ann", "s2", "", "")
	for range 3 {
		c.addAgent(twoCPUs)
	}
	c.expectOffered(1)
	c.useForServices(0)
	c.expectOffered(3)
	c.store(tenant.Store, "/shop", `{"pools":["other"]}`)
	c.expectOffered(3)
	c.store(tenant.Store, "/shop", `{}`)
	c.expectOffered(6)
}

func TestTaskIsLabeledWithItsIsolatedGroupAfterTheUpgrade(t *testing.T) {
	for finished, want := range map[bool]string{false: "", true: "/shop"} {
		c := newGroupCluster(t)
		if finished {
			op := registry.RaiseFormatOp(gate.Current)
			c.step(offers.Committed{Op: op, Err: c.state.Apply(op)})
			c.elect()
		}
		c.addAgent(twoCPUs)
		c.subscribe("ann", "s", "", "")
		c.launch("t", twoCPUs)
		if len(c.launched) != 1 || tasklabel.Value(c.launched[0].Labels, tenant.IsolationLabel) != want {
			t.Errorf("got the tasks %v, want one with the group %q", c.launched, want)
		}
	}
}

func TestLaunchBeyondTheGroupsQuotaIsDropped(t *testing.T) {
	for limit, services := range map[float64]float64{2: 2, 4: 0} {
		c := newGroupCluster(t)
		c.addAgent(twoCPUs)
		c.subscribe("ann", "s", "", "")
		c.useForServices(services)
		c.launch("t", fmt.Sprintf(`%s limits{key:"cpus" value{value:%g}}`, twoCPUs, limit))
		c.expectEvent("the quota of group /shop is too small")
	}
}

func TestFrameworkIsOfferedWhatAllOfItsQuotasAllow(t *testing.T) {
	for nested, want := range map[string]int64{"1": 1, "3": 2} {
		c := newGroupCluster(t)
		c.useForServices(1)
		c.store(acl.UsersStore, "ann", `{"role":"deployer","group":"/shop/test"}`)
		c.store(tenant.Store, "/shop/test", `{"nested":true,"quota":{"cpus":`+nested+`}}`)
		c.step(offers.BuiltInUsage{Group: "/shop/test"})
		c.subscribe("ann", "s", "", "")
		c.addAgent(twoCPUs)
		c.addAgent(twoCPUs)
		c.expectOffered(want)
	}
}

func TestLimitsCountTowardsTheGroupsQuota(t *testing.T) {
	c := newGroupCluster(t)
	c.addAgent(twoCPUs)
	c.subscribe("ann", "s", "", "")
	c.launch("t", twoCPUs+`limits{key:"cpus" value{value:3}}`)
	c.addAgent(twoCPUs)
	c.expectOffered(0)
	c.step(offers.NodeShutDown{Peer: "peer2"})
	c.expectEvent("it has shut down")
	c.expectOffered(2)
}

func TestNewLeaderCountsAllAgentsBeforeItOffersQuota(t *testing.T) {
	c := newGroupCluster(t)
	c.addAgent(twoCPUs)
	c.addAgent(twoCPUs)
	c.subscribe("ann", "s", "", "")
	c.elect()
	c.subscribe("ann", "s2", "m-0000", "")
	c.addAgent(twoCPUs + `id{value:"m-S0"}`)
	c.expectOffered(0)
	for _, want := range []bool{true, false} {
		if got := c.GroupUsage()["/shop"].Incomplete; got != want {
			t.Errorf("at %v, services wait: %v, want %v", c.now, got, want)
		}
		c.now = c.now.Add(10 * time.Second)
		c.step(offers.Tick{})
	}
	c.expectOffered(0)
	c.step(offers.NodeShutDown{Peer: "peer3"})
	c.expectOffered(2)
}

func TestGroupIsNotOfferedTheReservationsOfServices(t *testing.T) {
	c := newGroupCluster(t)
	c.addAgent(`resources{name:"cpus" type:SCALAR scalar{value:1} reservations{type:STATIC role:"shop"}}
		resources{name:"cpus" type:SCALAR scalar{value:1} reservations{type:DYNAMIC role:"shop" labels{labels{key:"k"}}}}`)
	c.subscribe("ann", "s", "", `role:"shop"`)
	c.expectOffered(1)
}

func TestFrameworkCannotChooseOrLeaveItsGroup(t *testing.T) {
	c := newGroupCluster(t)
	c.subscribe("ann", "s", "", "")
	c.subscribe("other", "s2", "", `labels{labels{key:"muster.group" value:"/shop"}}`)
	c.expectEvent("not the group of principal")
	c.subscribe("ann", "s3", "earlier", "")
	c.expectEvent("has been removed")
	c.send(`subscribe{session_id:"s4" resume:true principal:"ann"
		call{subscribe{framework_info{user:"root" name:"f" principal:"ann" id{value:"unknown"}}}}}`)
	c.call(`type:UPDATE_FRAMEWORK update_framework{framework_info{user:"root" name:"g" id{value:"m-0000"}}}`)
	if f := c.Frameworks["m-0000"].Info; len(c.Frameworks) != 1 || f.GetName() != "g" || acl.GroupOf(f) != "/shop" {
		t.Errorf("got %d frameworks, the first with %v", len(c.Frameworks), f)
	}
	c.store(acl.UsersStore, "ann", `{"role":"deployer","group":"/bank"}`)
	c.call(`type:REVIVE`)
	c.expectEvent("does not belong to your group")
	c.subscribe("ann", "s5", "m-0000", "")
	c.expectEvent("does not belong to your group")
}

func TestGroupHasALimitedNumberOfFrameworks(t *testing.T) {
	c := newGroupCluster(t)
	for i := range 201 {
		c.subscribe("ann", fmt.Sprint("s", i), "", "")
	}
	c.expectEvent("already has 200 frameworks")
}

func TestGroupGetsNoOffersUntilItsServicesAreCounted(t *testing.T) {
	c := newGroupCluster(t)
	c.store(acl.UsersStore, "bob", `{"role":"deployer","group":"/bank"}`)
	c.store(tenant.Store, "/bank", `{"quota":{"cpus":3}}`)
	c.addAgent(twoCPUs)
	c.subscribe("bob", "s", "", "")
	c.expectOffered(0)
	c.step(offers.BuiltInUsage{Group: "/bank"})
	c.expectOffered(2)
}

func scalarText(name string, value int) string {
	return fmt.Sprintf(`resources{name:%q type:SCALAR scalar{value:%d}}`, name, value)
}

func TestRunningExecutorIsChargedOnce(t *testing.T) {
	c := newGroupCluster(t)
	c.addAgent(scalarText("cpus", 4) + scalarText("mem", 999) + scalarText("disk", 999))
	c.subscribe("ann", "s", "", "")
	o, each := c.offered[0], scalarText("cpus", 1)+scalarText("mem", 64)+scalarText("disk", 64)
	launch := func(id string) string {
		return fmt.Sprintf(`operations{type:LAUNCH_GROUP launch_group{
			executor{type:DEFAULT executor_id{value:"e"} framework_id{value:"m-0000"} %[1]s}
			task_group{tasks{name:"t" task_id{value:%[2]q} agent_id{%[3]v} command{value:"true"} %[1]s}}}}`, each, id, o.AgentId)
	}
	c.call(fmt.Sprintf(`type:ACCEPT accept{offer_ids{%v} %s %s}`, o.Id, launch("a"), launch("b")))
	if got := c.GroupUsage()["/shop"].Ordinary.ByName()["cpus"]; got != 3 {
		t.Errorf("an executor and two tasks use %v CPUs, want 3: %s", got, c.events)
	}
}

func TestVolumeIsNotCreatedOnATemporaryNode(t *testing.T) {
	const disk = `name:"disk" type:SCALAR scalar{value:64} reservations{type:STATIC role:"db"}`
	for removeAfter, want := range map[float64]bool{0: true, 60: false} {
		c := newGroupCluster(t)
		member := &registry.AdmitMember{PeerId: new("peer2"), Assignment: &registry.Assignment{RemoveAfter: &removeAfter}}
		op := &registry.Op{Op: &registry.Op_AdmitMember{AdmitMember: member}}
		c.step(offers.Committed{Op: op, Err: c.state.Apply(op)})
		c.store(acl.UsersStore, "ann", `{"role":"admin"}`)
		c.addAgent(twoCPUs + `resources{` + disk + `}`)
		c.subscribe("ann", "s", "", `role:"db" capabilities{type:RESERVATION_REFINEMENT}`)
		c.expectOffered(2)
		c.call(fmt.Sprintf(`type:ACCEPT accept{offer_ids{%v} operations{type:CREATE create{volumes{%s
			disk{persistence{id:"v" principal:"ann"} volume{container_path:"data" mode:RW}}}}}}`, c.offered[0].Id, disk))
		total := fmt.Sprint(c.Agents["m-S0"].Total.Proto())
		if strings.Contains(total, "persistence") != want {
			t.Errorf("remove_after %v: got %s, want a volume: %v", removeAfter, total, want)
		}
	}
}

func TestDeployerOfTheGroupTakesOverItsFramework(t *testing.T) {
	for _, gateway := range []string{"", `verified_principal:%[1]q`} {
		c := newGroupCluster(t)
		subscribe := func(user, session, want string) {
			t.Helper()
			c.send(fmt.Sprintf(gateway+` subscribe{session_id:%[2]q principal:%[1]q call{type:SUBSCRIBE
				framework_id{value:"m-0000"} subscribe{framework_info{user:"root" name:"f" id{value:"m-0000"}}}}}`,
				user, session))
			c.expectEvent(want)
		}
		c.subscribe("ann", "s", "", "failover_timeout:600")
		c.store(acl.UsersStore, "ann", `{"role":"deployer","group":"/bank"}`)
		c.store(acl.UsersStore, "bob", `{"role":"deployer","group":"/shop"}`)
		c.store(acl.UsersStore, "eve", `{"role":"deployer","group":"/shop/etl"}`)
		c.store(acl.UsersStore, "vic", `{"role":"viewer","group":"/shop"}`)
		for _, user := range []string{"ann", "eve", "vic", "other"} {
			subscribe(user, "s-"+user, "ERROR") // a takeover also sends one, to the earlier stream
			if strings.Contains(c.events, "SUBSCRIBED") {
				t.Fatalf("%s has taken over the framework", user)
			}
		}
		subscribe("bob", "s2", "SUBSCRIBED")
		if f := c.state.Framework("m-0000").GetInfo(); f.GetPrincipal() != "bob" || acl.GroupOf(f) != "/shop" {
			t.Errorf("got the stored framework %v", f)
		}
	}
}

func TestWorkerTakesOverOnlyWithANewSubscription(t *testing.T) {
	c := newGroupCluster(t)
	c.store(acl.UsersStore, "bob", `{"role":"deployer","group":"/shop"}`)
	c.subscribe("ann", "s", "", "failover_timeout:600")
	c.subscribe("bob", "known", "", "")
	for _, stream := range []string{`session_id:"new" resume:true`, `session_id:"known"`} {
		c.send(`verified_principal:"bob" subscribe{` + stream + ` principal:"bob" call{type:SUBSCRIBE
			framework_id{value:"m-0000"} subscribe{framework_info{user:"root" name:"f" id{value:"m-0000"}}}}}`)
		c.expectEvent("does not belong to principal")
	}
}

func TestWorkerReportsNoPendingTasksForAUserWhoHasLeftTheGroup(t *testing.T) {
	for group, accepted := range map[string]bool{"/shop": true, "/bank": false} {
		c := newGroupCluster(t)
		c.subscribe("ann", "s", "", "failover_timeout:600")
		c.send(`closed{session_id:"s"}`)
		c.store(acl.UsersStore, "ann", `{"role":"deployer","group":"`+group+`"}`)
		c.send(`verified_principal:"ann" pending{framework_id{value:"m-0000"}
			tasks{task_id{value:"t"} agent_id{value:"a"}}}`)
		if got := c.Frameworks["m-0000"].Unanswered; (len(got) > 0) != accepted {
			t.Errorf("ann in %s: got the pending tasks %v", group, got)
		}
	}
}

func TestExplanationNamesTheQuotaThatARequestExceeds(t *testing.T) {
	c := newGroupCluster(t)
	c.addAgent(twoCPUs)
	c.subscribe("ann", "s", "", "")
	c.call(`type:REQUEST request{requests{` + twoCPUs + `}}`)
	const cause = "It is waiting, but the quota of group /shop is too small: cpus: 2 of 3 in use, 2 more needed"
	for _, used := range []float64{1, 2} {
		c.useForServices(used)
		c.send(`explain{call_id:1 framework:"m-0000"}`)
		if strings.Contains(c.events, cause) != (used == 2) {
			t.Errorf("with %v CPUs in use, got %s", used, c.events)
		}
	}
}
