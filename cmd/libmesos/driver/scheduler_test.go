package driver

import (
	"encoding/pem"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

var (
	framework = &mesos.FrameworkID{Value: new("f-0")}
	agent     = &mesos.AgentID{Value: new("a")}
	offered   = &mesos.OfferID{Value: new("o")}
	filters   = &mesos.Filters{RefuseSeconds: proto.Float64(5)}
	master    = &mesos.MasterInfo{Id: new("m"), Ip: proto.Uint32(1), Port: proto.Uint32(5050)}
)

func subscribed() *scheduler.Event {
	return &scheduler.Event{Type: scheduler.Event_SUBSCRIBED.Enum(), Subscribed: &scheduler.Event_Subscribed{FrameworkId: framework, MasterInfo: master}}
}

func offer() *scheduler.Event {
	return &scheduler.Event{Type: scheduler.Event_OFFERS.Enum(), Offers: &scheduler.Event_Offers{
		Offers: []*mesos.Offer{{Id: offered, FrameworkId: framework, AgentId: agent, Hostname: new("h")}},
	}}
}

func update(state mesos.TaskState) *scheduler.Event {
	return &scheduler.Event{Type: scheduler.Event_UPDATE.Enum(), Update: &scheduler.Event_Update{Status: &mesos.TaskStatus{
		TaskId: id("t"), AgentId: agent, State: &state, Uuid: []byte("0123456789abcdef"),
	}}}
}

func task() *mesos.TaskInfo {
	return &mesos.TaskInfo{Name: new("t"), TaskId: id("t"), AgentId: agent}
}

// driverOf starts a scheduler driver that is connected to a node.
func driverOf(t *testing.T, n *node, implicit bool, act func(*schedulerDriver, string) bool) (*schedulerDriver, *java) {
	t.Helper()
	info := &mesos.FrameworkInfo{User: new("me"), Name: new("f")}
	d := New("MesosSchedulerDriver", parameters(t, info, n.url, nil, implicit)).(*schedulerDriver)
	j := watch(t, d, func(method string) bool { return act != nil && act(d, method) })
	if s := d.Call("start", nil); s != Running {
		t.Fatalf("started: %d", s)
	}
	t.Cleanup(d.Close)
	return d, j
}

func TestSchedulerRunsTaskAndStops(t *testing.T) {
	n := serve(t)
	d, j := driverOf(t, n, true, func(d *schedulerDriver, method string) bool {
		if method == "resourceOffers" {
			d.Call("launchTasks", parameters(t, offered, task(), filters))
		}
		return false
	})
	first := next[*scheduler.Call](t, n.opened)
	if f := first.GetSubscribe().GetFrameworkInfo(); f.GetUser() != "me" || f.GetHostname() == "" {
		t.Errorf("wrong user or missing host name in SUBSCRIBE: %v", f)
	}
	n.send(subscribed(), offer())
	j.expectCallbacks("registered FrameworkID MasterInfo", "resourceOffers Offer")
	if a := next[*scheduler.Call](t, n.calls).GetAccept(); len(launched(&scheduler.Call{Accept: a})) != 1 || a.GetFilters().GetRefuseSeconds() != 5 {
		t.Errorf("accepted %v", a)
	}
	n.send(update(mesos.TaskState_TASK_FINISHED))
	j.expectCallbacks("statusUpdate TaskStatus")
	if a := next[*scheduler.Call](t, n.calls); a.GetType() != scheduler.Call_ACKNOWLEDGE {
		t.Errorf("got %v after the status update, want ACKNOWLEDGE", a)
	}
	if s := d.Call("stop", parameters(t, false)); s != Stopped {
		t.Errorf("stopped: %d", s)
	}
	if c := next[*scheduler.Call](t, n.calls); c.GetType() != scheduler.Call_TEARDOWN {
		t.Errorf("last call is %v, want TEARDOWN", c)
	}
	if s := d.Call("join", nil); s != Stopped {
		t.Errorf("joined: %d", s)
	}
	if s := d.Call("killTask", parameters(t, id("t"))); s != Stopped {
		t.Errorf("call on a stopped driver returned %d, want Stopped", s)
	}
}

// Calls made while the driver is disconnected either fail or are sent later. The framework re-registers with the same
// ID.
func TestSchedulerReregistersAfterDisconnect(t *testing.T) {
	n := serve(t)
	d, j := driverOf(t, n, true, nil)
	next[*scheduler.Call](t, n.opened)
	n.send(subscribed())
	j.expectCallbacks("registered")
	hold := make(chan struct{})
	j.act = func(method string) bool {
		if method == "disconnected" {
			d.Call("reviveOffers", nil)
			d.Call("reviveOffers", nil)
			d.Call("declineOffer", parameters(t, offered, filters))
			d.Call("launchTasks", parameters(t, offered, task(), filters))
			<-hold
		}
		return false
	}
	n.hangUp()
	close(hold)
	j.expectCallbacks("disconnected", "statusUpdate TaskStatus")
	if c := next[*scheduler.Call](t, n.opened); c.GetFrameworkId().GetValue() != "f-0" {
		t.Errorf("resubscribed with the wrong framework ID: %v", c.GetFrameworkId())
	}
	n.send(subscribed())
	j.expectCallbacks("reregistered MasterInfo")
	if c := next[*scheduler.Call](t, n.calls); c.GetType() != scheduler.Call_REVIVE {
		t.Errorf("kept: %v", c)
	}
	d.Call("stop", parameters(t, true))
	select {
	case c := <-n.calls:
		t.Errorf("unexpected extra call: %v", c)
	default:
	}
}

// An exception aborts the driver: the status update is not acknowledged, offers are declined, and stop can still tear
// down the framework.
func TestCallbackExceptionAbortsDriver(t *testing.T) {
	n := serve(t)
	d, j := driverOf(t, n, true, func(_ *schedulerDriver, method string) bool { return method == "statusUpdate" })
	next[*scheduler.Call](t, n.opened)
	n.send(subscribed(), offer(), update(mesos.TaskState_TASK_RUNNING), update(mesos.TaskState_TASK_FINISHED))
	j.expectCallbacks("registered", "resourceOffers", "statusUpdate", "")
	if s := d.Call("join", nil); s != Aborted {
		t.Errorf("joined: %d", s)
	}
	for _, want := range []scheduler.Call_Type{scheduler.Call_SUPPRESS, scheduler.Call_DECLINE} {
		if c := next[*scheduler.Call](t, n.calls); c.GetType() != want {
			t.Errorf("got %v, want %s", c, want)
		}
	}
	if s := d.Call("stop", parameters(t, false)); s != Aborted {
		t.Errorf("stopped: %d", s)
	}
	if c := next[*scheduler.Call](t, n.calls); c.GetType() != scheduler.Call_TEARDOWN {
		t.Errorf("last call is %v, want TEARDOWN", c)
	}
}

// Without implicit acknowledgements, the framework acknowledges updates itself, and the driver retries while there is
// no leader.
func TestSchedulerAcknowledgesExplicitly(t *testing.T) {
	n := serve(t)
	tries := 0
	n.answer = func(proto.Message) int {
		if tries++; tries == 1 {
			return http.StatusServiceUnavailable
		}
		return http.StatusAccepted
	}
	d, j := driverOf(t, n, false, nil)
	next[*scheduler.Call](t, n.opened)
	n.send(subscribed(), update(mesos.TaskState_TASK_RUNNING), offer())
	j.expectCallbacks("registered", "statusUpdate", "resourceOffers")
	d.Call("acknowledgeStatusUpdate", parameters(t, &mesos.TaskStatus{TaskId: id("t"), State: mesos.TaskState_TASK_LOST.Enum()}))
	d.Call("acknowledgeStatusUpdate", parameters(t, update(mesos.TaskState_TASK_RUNNING).GetUpdate().GetStatus()))
	for range 2 {
		if c := next[*scheduler.Call](t, n.calls); c.GetType() != scheduler.Call_ACKNOWLEDGE || len(c.GetAcknowledge().GetUuid()) != 16 {
			t.Errorf("got %v", c)
		}
	}
}

// The error text must be passed on unchanged, because Marathon matches on it to decide when to discard its framework
// ID.
func TestSchedulerPassesErrorTextUnchanged(t *testing.T) {
	n := serve(t)
	d, j := driverOf(t, n, true, nil)
	next[*scheduler.Call](t, n.opened)
	n.send(&scheduler.Event{Type: scheduler.Event_ERROR.Enum(), Error: &scheduler.Event_Error{Message: new("Framework has been removed")}})
	if got := <-j.callbacks; got != "error Framework has been removed" {
		t.Errorf("heard %q", got)
	}
	if s := d.Call("join", nil); s != Aborted {
		t.Errorf("joined: %d", s)
	}
}

func TestSchedulerReportsInvalidMaster(t *testing.T) {
	d := New("MesosSchedulerDriver", parameters(t, &mesos.FrameworkInfo{}, "file:///nowhere"))
	j := watch(t, d, nil)
	if s := d.Call("start", nil); s != Aborted {
		t.Errorf("started: %d", s)
	}
	j.expectCallbacks("error masters \"file:///nowhere\"", "")
	d.Close()
}

func TestMastersParsesAllFormats(t *testing.T) {
	file := filepath.Join(t.TempDir(), "masters")
	if err := os.WriteFile(file, []byte("zk://h1:2181,h2/mesos\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"h:5050": "h:5050", "h": "h", "h1:5050, h2:6060": "h1:5050 h2:6060", "mesos://h:5050": "h:5050", "master@10.0.0.1:5050": "10.0.0.1:5050",
		"zk://u:p@h1:2181,h2:2181,[::1]:2181/mesos": "h1:5050 h2:5050 [::1]:5050", "file://" + file: "h1:5050 h2:5050",
		"https://h:5050/": "https://h:5050", "mesos://zk://h:2181/x/y": "h:5050", "[::1]:5050": "[::1]:5050",
		"": "", ",": "", "zk://": "", "local": "", "a b": "", "h:port": "", "file:///nowhere": "",
	} {
		got, err := masters(text)
		if strings.Join(got, " ") != want || (err == nil) != (want != "") {
			t.Errorf("%q: %v, %v; want %s", text, got, err, want)
		}
	}
}

func TestMastersHonorsLibprocessTLSVariables(t *testing.T) {
	t.Setenv("LIBPROCESS_SSL_ENABLED", "true")
	t.Setenv("LIBPROCESS_SSL_CA_FILE", filepath.Join(t.TempDir(), "none.pem"))
	if got, err := masters("h1:5050,h2:5050"); err != nil || strings.Join(got, " ") != "https://h1:5050 https://h2:5050" {
		t.Errorf("%v, %v", got, err)
	}
	if _, err := clients("h1:5050", nil); err == nil || !strings.Contains(err.Error(), "none.pem") {
		t.Errorf("missing CA file: got %v, want an error that names the file", err)
	}
}

func TestCAImpliesTLSForMasters(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	server.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if err := os.WriteFile(ca, text, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("MUSTER_CA", ca)
	for _, setting := range []string{"h:5050", "mesos://h", "zk://h:2181/mesos"} {
		if got, err := clients(setting, nil); err != nil || got[0].Address() != "https://h:5050" {
			t.Errorf("%s: got %v, %v, want https://h:5050", setting, got, err)
		}
	}
	if _, err := clients("http://h:5050", nil); !errors.Is(err, client.ErrPlainHTTP) {
		t.Errorf("got %v, want ErrPlainHTTP", err)
	}
}

func FuzzMasters(f *testing.F) {
	f.Add("zk://u:p@h1:2181,[::1]/mesos")
	f.Fuzz(func(t *testing.T, text string) {
		if strings.HasPrefix(strings.TrimSpace(text), "file:") {
			return
		}
		if _, err := clients(text, nil); err == nil {
			if nodes, _ := masters(text); len(nodes) == 0 {
				t.Errorf("%q returned neither a node nor an error", text)
			}
		}
	})
}

// Every driver method converts its parameters to an API call, and tolerates arbitrary input.
func FuzzCalls(f *testing.F) {
	var c callback
	c.marshal(0, offered)
	c.marshal(1, task())
	c.marshal(2, filters)
	f.Add(c.items)
	f.Fuzz(func(t *testing.T, block []byte) {
		p := Parse(block)
		for method := range schedulerCalls {
			if c, err := schedulerCall(method, p); err == nil && c.Type == nil && method != "acknowledgeStatusUpdate" {
				t.Errorf("schedulerCall(%s) returned a call without a type", method)
			}
		}
	})
}

func TestStringsKeepTheirCharacters(t *testing.T) {
	want := "käse 𝄞\x00 end"
	var c callback
	c.string(want)
	if got := Parse(c.items)['s']; !reflect.DeepEqual(Parameters{0: got}.string(0), want) {
		t.Errorf("got %q", got)
	}
}
