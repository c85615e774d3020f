package node

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/mesos/scheduler"
)

// schedulerCalls holds the body of each scheduler call. TASK, AGENT and FRAMEWORK stand for IDs: those of /bank/db, and
// that of the framework for which the call is made.
var schedulerCalls = map[scheduler.Call_Type]string{
	scheduler.Call_ACCEPT:                 `accept{offer_ids{value:"o"}}`,
	scheduler.Call_DECLINE:                `decline{}`,
	scheduler.Call_ACCEPT_INVERSE_OFFERS:  `accept_inverse_offers{}`,
	scheduler.Call_DECLINE_INVERSE_OFFERS: `decline_inverse_offers{}`,
	scheduler.Call_REVIVE:                 ``,
	scheduler.Call_SUPPRESS:               ``,
	scheduler.Call_KILL:                   `kill{task_id{TASK} agent_id{AGENT}}`,
	scheduler.Call_SHUTDOWN:               `shutdown{executor_id{TASK} agent_id{AGENT}}`,
	scheduler.Call_ACKNOWLEDGE:            `acknowledge{task_id{TASK} agent_id{AGENT} uuid:"0123456789abcdef"}`,
	scheduler.Call_ACKNOWLEDGE_OPERATION_STATUS: `acknowledge_operation_status{operation_id{TASK} agent_id{AGENT}
		uuid:"0123456789abcdef"}`,
	scheduler.Call_RECONCILE:            `reconcile{tasks{task_id{TASK} agent_id{AGENT}}}`,
	scheduler.Call_RECONCILE_OPERATIONS: `reconcile_operations{}`,
	scheduler.Call_MESSAGE:              `message{executor_id{TASK} agent_id{AGENT} data:"x"}`,
	scheduler.Call_REQUEST:              `request{}`,
	scheduler.Call_UPDATE_FRAMEWORK:     `update_framework{framework_info{id{FRAMEWORK} user:"root" name:"team"}}`,
	scheduler.Call_TEARDOWN:             ``,
}

const (
	matrixDisk = `{name:"disk" type:SCALAR scalar{value:1}}`
	rootTask   = `{name:"t" task_id{value:"t"} agent_id{OFFERED} command{value:"id" user:"root"}}`
)

// deniedOperations holds an operation of each type that a group's framework may not apply.
var deniedOperations = map[mesos.Offer_Operation_Type]string{
	mesos.Offer_Operation_LAUNCH: `launch{task_infos` + rootTask + `}`,
	mesos.Offer_Operation_LAUNCH_GROUP: `launch_group{executor{type:DEFAULT executor_id{value:"e"}}
		task_group{tasks` + rootTask + `}}`,
	mesos.Offer_Operation_RESERVE:       `reserve{resources` + matrixDisk + `}`,
	mesos.Offer_Operation_UNRESERVE:     `unreserve{resources` + matrixDisk + `}`,
	mesos.Offer_Operation_CREATE:        `create{volumes` + matrixDisk + `}`,
	mesos.Offer_Operation_DESTROY:       `destroy{volumes` + matrixDisk + `}`,
	mesos.Offer_Operation_GROW_VOLUME:   `grow_volume{volume` + matrixDisk + ` addition` + matrixDisk + `}`,
	mesos.Offer_Operation_SHRINK_VOLUME: `shrink_volume{volume` + matrixDisk + ` subtract{value:1}}`,
	mesos.Offer_Operation_CREATE_DISK:   `create_disk{source` + matrixDisk + ` target_type:MOUNT}`,
	mesos.Offer_Operation_DESTROY_DISK:  `destroy_disk{source` + matrixDisk + `}`,
}

// groupSession is a framework of the user group-deployer.
type groupSession struct {
	*client.Session
	c *matrixCluster
}

func (c *matrixCluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *matrixCluster) clientOf(user, address string) *client.Client {
	api, err := client.New(client.Config{Address: address, Token: c.tokens[user]})
	c.check(err)
	c.t.Cleanup(api.Close)
	return api
}

func (c *matrixCluster) subscribeAsGroup(address string, id *mesos.FrameworkID) (groupSession, *scheduler.Event) {
	info := &mesos.FrameworkInfo{User: new("root"), Name: new("team"), Id: id}
	s, err := c.clientOf("group-deployer", address).Subscribe(c.t.Context(), &scheduler.Call_Subscribe{FrameworkInfo: info})
	c.check(err)
	c.t.Cleanup(func() { _ = s.Close() })
	first, err := s.Next()
	c.check(err)
	return groupSession{s, c}, first
}

func (s groupSession) await(types ...scheduler.Event_Type) *scheduler.Event {
	for {
		e, err := s.Next()
		s.c.check(err)
		if s.c.checkNoLeak("an event", e.String()); slices.Contains(types, e.GetType()) {
			return e
		}
	}
}

// TestSchedulerMatrix makes every scheduler call and operation as a group's deployer, at the leader and at a worker.
func TestSchedulerMatrix(t *testing.T) {
	c := startMatrixCluster(t)
	bankTask := func() *mesos.Task {
		r, err := c.clientOf("admin", c.cfg.API).Get(t.Context(), master.Call_GET_TASKS)
		c.check(err)
		return r.GetGetTasks().GetTasks()[0]
	}
	bank := bankTask()
	for _, address := range []string{c.cfg.API, c.worker.cfg.API} {
		if _, first := c.subscribeAsGroup(address, bank.FrameworkId); first.Error == nil {
			t.Fatalf("took over the scheduler of services: %v", first)
		}
		for number := range mesos.Offer_Operation_Type_name {
			if kind := mesos.Offer_Operation_Type(number); kind != mesos.Offer_Operation_UNKNOWN {
				c.checkOperationDenied(address, kind)
			}
		}
		for number := range scheduler.Call_Type_name {
			if kind := scheduler.Call_Type(number); kind != scheduler.Call_UNKNOWN && kind != scheduler.Call_SUBSCRIBE {
				c.checkCallIsConfined(address, kind, bank)
			}
		}
		for _, request := range []string{
			`POST /teardown frameworkId=%s&task=%s`, `POST /muster/v1/kill {"framework_id":{"value":%q},"task_id":{"value":%q}}`,
			`GET /muster/v1/explain?framework=%s %s`,
		} {
			request = fmt.Sprintf(request, bank.FrameworkId.GetValue(), bank.TaskId.GetValue())
			status, body := tcpEndpoint(address).send(t, request, tokenHeader(c.tokens["group-deployer"]))
			if status != http.StatusForbidden && status != http.StatusNotFound {
				t.Errorf("%s: %d %s", request, status, body)
			}
		}
	}
	if now := bankTask(); !proto.Equal(now.TaskId, bank.TaskId) || now.GetState() != mesos.TaskState_TASK_RUNNING {
		t.Errorf("the other group's task is now %v", now)
	}
}

func (c *matrixCluster) checkOperationDenied(address string, kind mesos.Offer_Operation_Type) {
	s, _ := c.subscribeAsGroup(address, nil)
	offer, op := s.await(scheduler.Event_OFFERS).Offers.Offers[0], &mesos.Offer_Operation{}
	if deniedOperations[kind] == "" {
		c.t.Fatalf("deniedOperations lacks %s", kind)
	}
	c.check(prototext.Unmarshal([]byte(strings.ReplaceAll(deniedOperations[kind], "OFFERED", offer.AgentId.String())), op))
	if op.Type = &kind; !op.Launches() {
		op.Id = &mesos.OperationID{Value: new("op")}
	}
	c.check(s.Accept(c.t.Context(), 0, []*mesos.OfferID{offer.Id}, op))
	result := s.await(scheduler.Event_UPDATE, scheduler.Event_UPDATE_OPERATION_STATUS)
	if !strings.Contains(result.String(), "limited to group /shop") {
		c.t.Errorf("%s: got %v", kind, result)
	}
	c.check(s.Teardown(c.t.Context()))
}

// checkCallIsConfined expects a call to be rejected for the framework of another task, and accepted for the caller's.
func (c *matrixCluster) checkCallIsConfined(address string, kind scheduler.Call_Type, other *mesos.Task) {
	body, listed := schedulerCalls[kind]
	if !listed {
		c.t.Fatalf("schedulerCalls lacks %s", kind)
	}
	s, _ := c.subscribeAsGroup(address, nil)
	for _, id := range []*mesos.FrameworkID{other.FrameworkId, s.FrameworkID()} {
		ids := strings.NewReplacer("TASK", other.TaskId.String(), "AGENT", other.AgentId.String(), "FRAMEWORK", id.String())
		call := &scheduler.Call{}
		c.check(prototext.Unmarshal([]byte(ids.Replace(body)), call))
		call.Type, call.FrameworkId = &kind, id
		if err := s.Call(c.t.Context(), call); (err == nil) != (id != other.FrameworkId) {
			c.t.Errorf("%s for framework %v: %v", kind, id, err)
		}
	}
	if kind != scheduler.Call_TEARDOWN {
		c.check(s.Teardown(c.t.Context()))
	}
}
