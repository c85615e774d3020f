package failures

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/agent/state"
	"muster/node/apitypes"
	"muster/node/feature"
	"muster/node/feature/featuretest"
	"muster/node/frameworks/services"
	"muster/node/limits"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/view"
)

// groupViewers makes each user a viewer of the group with the same name.
type groupViewers struct{}

func (groupViewers) HasUsers() bool { return true }
func (groupViewers) Grant(name string) (acl.Grant, bool) {
	return acl.Grant{Role: acl.Viewer, Group: "/" + name}, name != "framework"
}

// newLeader returns a leader that knows the task shop_web.1 of framework f on the peer "one".
func newLeader(t *testing.T) *Feature {
	terms, v := featuretest.Leading(t, featuretest.NewLog()), view.New()
	agent, framework := &mesos.AgentID{Value: new("a")}, &mesos.FrameworkID{Value: new("f")}
	admit := &registry.AdmitAgent{Agent: &mesos.AgentInfo{Id: agent, Hostname: new("one")}, PeerId: new("one")}
	if err := terms.Current().Commit(t.Context(), &registry.Op{Op: &registry.Op_AdmitAgent{AdmitAgent: admit}}); err != nil {
		t.Fatal(err)
	}
	v.Apply(&protocol.ViewEvent{Event: &protocol.ViewEvent_Framework{Framework: &master.Response_GetFrameworks_Framework{
		FrameworkInfo: &mesos.FrameworkInfo{Id: framework, Name: new("marathon"), Principal: new(acl.BuiltInPrincipal)},
	}}})
	v.Apply(&protocol.ViewEvent{Event: &protocol.ViewEvent_Task{Task: &protocol.ViewEvent_TaskUpdated{
		Task: &mesos.Task{TaskId: &mesos.TaskID{Value: new("shop_web.1")}, FrameworkId: framework, AgentId: agent},
	}}})
	rules, err := acl.Parse([]byte(`{"access_sandboxes":[{"principals":{"values":["framework"]},"users":{"type":"NONE"}}]}`))
	if err != nil {
		t.Fatal(err)
	}
	return New(Config{
		Terms: terms, ACLs: rules.WithUsers(groupViewers{}), View: func(context.Context) (*view.View, error) { return v, nil },
	})
}

func submit(f *Feature, peer, task string, size int) error {
	r := feature.WithSender(httptest.NewRequest(http.MethodPost, "/", nil), feature.Sender{Peer: peer, Name: peer})
	_, err := f.serveReport(r, report{TaskFailure: apitypes.TaskFailure{
		Framework: "f", Task: task, Node: "claimed", Stdout: make([]byte, size),
	}})
	return err
}

func TestReportsAreLimitedToTheSendersTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newLeader(t)
		if submit(f, "two", "shop_web.1", 1) == nil || submit(f, "one", "bank_db.1", 1) == nil ||
			submit(f, "one", "shop_web.1", maxOutput+1) == nil {
			t.Error("an invalid report was accepted")
		}
		for i := 2; i < 12; i++ {
			err := submit(f, "one", "shop_web.1", 1)
			if (err == nil) != (i < 2+nodeWorkloadQuota) || err != nil && (feature.Status(err) == statusOverQuota) != (i < 10) {
				t.Errorf("report %d: %v", i, err)
			}
		}
	})
}

func TestKeptOutputObeysGroupsAndACLs(t *testing.T) {
	f := newLeader(t)
	if err := errors.Join(submit(f, "one", "shop_web.1", 5), submit(f, "one", "shop_web.1", 5)); err != nil {
		t.Fatal(err)
	}
	for user, want := range map[string]int{"shop": 1, "bank": 0, "sho": 0, "framework": 0} {
		got, err := f.serveList(feature.WithPrincipal(httptest.NewRequest(http.MethodGet, "/?task=shop_web.1", nil), user))
		if list := got.([]apitypes.TaskFailure); len(list) != want || want > 0 && (list[0].Node != "one" || len(list[0].Stdout) != 5) {
			t.Errorf("%s: got %v, %v", user, list, err)
		}
	}
}

func TestEvictionSparesQuietNodesAndGroups(t *testing.T) {
	now, records := time.Now(), map[string][]byte{}
	add := func(peer, service string, age time.Duration) string {
		key := keyOf(peer, record{FrameworkName: "marathon", FrameworkPrincipal: acl.BuiltInPrincipal, TaskFailure: apitypes.TaskFailure{
			Task: fmt.Sprintf("%s.instance-00000000-0000-0000-0000-%012d", service, len(records)), Time: now.Add(-age),
		}})
		records[key] = make([]byte, int(limits.TaskFailures.Total)/64)
		return key
	}
	want := map[string]bool{add("two", "shop_old", maxAge+1): true, add("two", "shop_web", time.Hour): false}
	for i := range 5 {
		want[add("one", "bank_db", time.Hour+time.Duration(i))] = i >= maxPerWorkload
	}
	for i := range 100 {
		add("one", fmt.Sprint("shop_s", i), 0)
	}
	evicted := selectEvictions(records, now)
	for key, gone := range want {
		if slices.Contains(evicted, key) != gone {
			t.Errorf("%s: want evicted = %v", key, gone)
		}
	}
	if kept := len(records) - len(evicted); kept != 64 {
		t.Errorf("kept %d records", kept)
	}
}

type countingClient struct{ calls atomic.Int32 }

func (c *countingClient) Send(context.Context, feature.Request, []byte) ([]byte, error) {
	if c.calls.Add(1) == 1 {
		return nil, feature.ErrNotLeading
	}
	return []byte("{}"), nil
}

func TestOfflineNodeSendsItsLastFailuresLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began := &countingClient{}, time.Now()
		f := New(Config{
			Terms:  featuretest.Terms(featuretest.NewLog()),
			Client: c, HasLeader: func() bool { return time.Since(began) > time.Hour },
			ReadTail: func(*state.Task, string, int) ([]byte, error) { return []byte("x"), nil },
		})
		for range 100 {
			f.Observe(&state.Task{}, &mesos.TaskStatus{State: mesos.TaskState_TASK_FAILED.Enum()})
		}
		go f.Run(t.Context())
		for _, want := range []int32{0, maxQueued + 1, maxQueued + 1} {
			if time.Sleep(time.Hour); c.calls.Load() != want {
				t.Errorf("got %d requests, want %d", c.calls.Load(), want)
			}
			f.Observe(&state.Task{}, &mesos.TaskStatus{State: mesos.TaskState_TASK_KILLED.Enum()})
		}
	})
}

func TestCrashLoopsLeaveRoomForOtherReports(t *testing.T) {
	for _, test := range []struct {
		nodes, services, writes int
		other                   string
	}{
		{1, 1, nodeWorkloadQuota, "other/shop/0"},
		{1, 500, nodeGroupQuota, "other/shop/0"},
		{500, 1, workloadQuota, "0/shop/other"},
		{500, 500, groupQuota, "0/other/0"},
	} {
		f, now := New(Config{Terms: featuretest.Terms(featuretest.NewLog())}), time.Now()
		for range 2 {
			writes := 0
			for i := range 500 {
				if f.admitWrite(fmt.Sprintf("%d/shop/%d", i%test.nodes, i%test.services), now) == nil {
					writes++
				}
			}
			if err := f.admitWrite(test.other, now); err != nil || writes != test.writes {
				t.Errorf("%+v: got %d writes, and %v for the other report", test, writes, err)
			}
			now = now.Add(quotaPeriod)
		}
	}
}

// A record from the future would never expire, and would count as its service's latest failure.
func TestReportFromTheFutureIsRejected(t *testing.T) {
	r := feature.WithSender(httptest.NewRequest(http.MethodPost, "/", nil), feature.Sender{Peer: "one"})
	in := report{Framework: "f", Task: "shop_web.1", Age: -time.Hour}
	if _, err := newLeader(t).serveReport(r, in); !errors.Is(err, feature.ErrRefused) {
		t.Errorf("got %v", err)
	}
}

func TestOnlyARequestedDeletionRemovesFailures(t *testing.T) {
	f, r := newLeader(t), record{FrameworkName: "marathon", FrameworkPrincipal: acl.BuiltInPrincipal}
	r.Task, r.Time = "web.instance-00000000-0000-0000-0000-000000000000", time.Now()
	for _, step := range []struct {
		request services.Change
		kept    int
	}{{nil, 1}, {services.Change{"/web": nil}, 0}, {services.Change{"/web": {}}, 1}} {
		f.TrackDeletions(step.request)
		err := f.table.Update(t.Context(), func(tx *feature.Tx[record]) error {
			tx.Put(keyOf("one", r), r)
			return f.pruneOrphans(tx)
		})
		if got, listErr := f.table.List(); err != nil || listErr != nil || len(got) != step.kept {
			t.Errorf("%v: got %v, %v, %v", step, got, err, listErr)
		}
	}
}

func TestLeaderRemembersALimitedNumberOfDeletions(t *testing.T) {
	f, r := newLeader(t), record{FrameworkName: "marathon", FrameworkPrincipal: acl.BuiltInPrincipal}
	r.Task, r.Time = "oldest.instance-00000000-0000-0000-0000-000000000000", time.Now()
	f.deleted.Store("/oldest", time.Now().Add(-time.Hour))
	for i := range 2 * maxDeletions {
		f.TrackDeletions(services.Change{fmt.Sprint("/web", i): nil})
	}
	for _, change := range []func(*feature.Tx[record]) error{
		func(tx *feature.Tx[record]) error { tx.Put(keyOf("one", r), r); return nil }, f.pruneOrphans,
	} {
		if err := f.table.Update(t.Context(), change); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := f.table.List(); err != nil || len(got) != 0 {
		t.Errorf("got %v, %v; want the record to be deleted before its service's deletion is forgotten", got, err)
	}
	remembered := 0
	for range f.deleted.Range {
		remembered++
	}
	if _, found := f.deleted.Load("/oldest"); found || remembered != maxDeletions {
		t.Errorf("the leader remembers %d deletions (the oldest: %v), want the latest %d", remembered, found, maxDeletions)
	}
}
