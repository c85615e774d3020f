package projects

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/services"
	"muster/node/secrets/catalog"
	"muster/offers/extension/composelabel"
)

const conf = "/shop/conf"

// world is a cluster in which actions take effect immediately. The command of a service or job selects what it does:
// one that contains "crash", "sick", "big" or "canary" fails, stays unhealthy, finds no node or awaits its promotion.
type world struct {
	t       *testing.T
	now     time.Time
	p       *Project
	c       Cluster
	item    catalog.Item
	entries map[string][]byte
	log     []string // what has been started, and where routes have gone

	denied func(Action) bool // may be nil
	// actionsLeft makes the leader fail after that many actions, unless it is negative.
	actionsLeft int
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, now: time.Unix(1e9, 0), p: New("shop"), entries: map[string][]byte{}, actionsLeft: -1}
	w.item = catalog.Item{Kind: catalog.Config, Name: conf, Current: 1}
	for n := 1; n <= 30; n++ {
		w.item.Versions = append(w.item.Versions, catalog.Version{Number: n, Created: w.now})
	}
	w.c = Cluster{Services: map[string]*Service{}, Jobs: map[string]*Job{}}
	w.c.Lookup = func(catalog.Kind, string) (catalog.Item, bool) { return w.item, true }
	return w
}

func labelsOf(name string, needs []Need) map[string]any {
	labels := map[string]any{composelabel.Project: "shop", composelabel.Service: name, composelabel.Items: "config:" + conf}
	if len(needs) > 0 {
		labels[composelabel.DependsOn] = "/shop/" + needs[0].Name
	}
	return labels
}

// service returns a unit that runs cmd. more holds further fields in JSON, each followed by a comma.
func service(name, cmd, more string, needs ...Need) Unit {
	text := fmt.Sprintf(`{%s "id": "/shop/%s", "cmd": %q, "instances": 1, "networks": [{"mode": "container/bridge"}],
		"configs": {"c": {"source": %q}}, "labels": %s}`, more, name, cmd, conf, encode(labelsOf(name, needs)))
	return Unit{Kind: ServiceKind, Definition: json.RawMessage(text), Needs: needs}
}

func database(image, cmd string) Unit {
	return service("db", cmd, fmt.Sprintf(`"container": {"docker": {"image": %q},
		"volumes": [{"containerPath": "data", "persistent": {"size": 1}}]},`, image))
}

func migration(cmd string) Unit {
	text := fmt.Sprintf(`{"id": "shop.migrate", "run": {"cmd": %q}, "labels": %s}`, cmd, encode(labelsOf("migrate", nil)))
	return Unit{Kind: OneTime, Definition: json.RawMessage(text)}
}

var afterMigration = Need{Name: "migrate", Condition: ServiceCompleted}

// application returns a submission in which a worker and then a web server follow a migration.
func application(version int, migrate, web string) Submission {
	code := fmt.Sprint("v", version)
	return Submission{
		Items: []Item{{Kind: catalog.Config, Name: conf, Version: version}},
		Units: []Unit{
			migration(code + migrate), service("worker", code, "", afterMigration),
			service("web", code+web, "", Need{Name: "worker", Condition: ServiceHealthy}),
		},
	}
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) decodeApp(text json.RawMessage) *definition.App {
	a := &definition.App{}
	w.must(json.Unmarshal(text, a))
	return a
}

func (w *world) trySubmit(sub Submission, r Request) (int, error) {
	proposal, err := w.p.Prepare(w.c, sub)
	if err != nil {
		return 0, err
	}
	redefined := map[string]bool{}
	for _, text := range proposal.Services.Definitions {
		a := w.decodeApp(text)
		sv := w.c.Services[a.ID]
		redefined[a.ID] = sv == nil || len(proposal.Items) > 0 || !withoutVariableFields(sv.App).Equal(a)
	}
	defer w.commit()
	return w.p.Deploy(w.now, w.c, r, proposal, redefined)
}

func (w *world) submit(sub Submission) int {
	w.t.Helper()
	id, err := w.trySubmit(sub, Request{Caller: Caller{Principal: "ann"}})
	w.must(err)
	return id
}

// up submits a release, and returns its result.
func (w *world) up(sub Submission) *OperationStatus {
	w.t.Helper()
	w.submit(sub)
	return w.finish()
}

func (w *world) rollback(request RollbackRequest) error {
	proposal, err := w.p.PrepareRollback(w.c, request)
	if err == nil {
		_, err = w.p.Deploy(w.now, w.c, Request{}, proposal, nil)
	}
	if err == nil {
		w.finish()
	}
	return err
}

func (w *world) command(kind OperationKind, cmd Command) error {
	ids, err := w.p.Select(w.c, kind, cmd)
	if err == nil {
		_, err = w.p.Execute(w.now, w.c, Caller{}, kind, cmd, ids)
		w.wait(10 * time.Second)
	}
	return err
}

func (w *world) status() *Status { return w.p.Status(w.now) }

func (w *world) commit() {
	maps.Copy(w.entries, w.p.TakeWrites())
	maps.DeleteFunc(w.entries, func(_ string, value []byte) bool { return value == nil })
}

func (w *world) elect() {
	p, err := Load("shop", w.entries)
	w.must(err)
	w.p = p
}

// finish lets time pass until the deployment has ended.
func (w *world) finish() *OperationStatus {
	w.t.Helper()
	for range 1000 {
		w.wait(time.Second)
		if op := w.status().Deployment; !op.State.IsActive() {
			return op
		}
	}
	w.t.Fatalf("the deployment does not end: %+v", w.status().Deployment)
	return nil
}

// wait advances the project once a second, in the order of the leader.
func (w *world) wait(d time.Duration) {
	for end := w.now.Add(d); w.now.Before(end); w.now = w.now.Add(time.Second) {
		due := w.p.Advance(w.now, w.c)
		w.commit()
		for _, j := range w.c.Jobs {
			finishRuns(j)
		}
		for _, work := range due {
			if !w.execute(work) {
				break
			}
		}
	}
}

func (w *world) execute(work Work) (succeeded bool) {
	for _, action := range work.Actions {
		if w.denied != nil && w.denied(action) {
			w.p.Reject(work, "denied")
			return false
		}
		w.apply(action)
		w.actionsLeft--
		if w.actionsLeft == 0 {
			for _, j := range w.c.Jobs { // the election takes a while
				finishRuns(j)
			}
			w.elect()
			return false
		}
	}
	w.p.Finish(work, nil)
	return true
}

func finishRuns(j *Job) {
	if len(j.Active) > 0 && j.Active[0].Running && !strings.Contains(j.Run.Cmd, "slow") {
		j.Last = &Run{ID: j.Active[0].ID, Task: "t", Succeeded: !strings.Contains(j.Run.Cmd, "crash"), Message: "exit 1"}
		j.Active = nil
	}
}

func (w *world) apply(action Action) {
	switch a := action.(type) {
	case UseItem:
		w.item.Current = a.Item.Version
	case PutServices:
		for _, text := range a.Definitions {
			w.put(w.decodeApp(text))
		}
		w.logRoutes()
	case DeleteService:
		delete(w.c.Services, a.ID)
		w.log = append(w.log, "delete "+a.ID)
	case CreateJob:
		w.putJob(a.Definition, &Job{})
	case ReplaceJob:
		w.putJob(a.Definition, w.c.Jobs[a.ID])
	case DeleteJob:
		delete(w.c.Jobs, a.ID)
	case StartRun:
		j, r := w.c.Jobs[a.ID], Run{ID: fmt.Sprint(len(w.log)), Message: "the quota is full"}
		if !strings.Contains(j.Run.Cmd, "big") {
			r = Run{ID: r.ID, Task: "t", Running: true}
		}
		j.Active = append(j.Active, r)
		w.log = append(w.log, fmt.Sprintf("migrate %s/%d", j.Run.Cmd, w.item.Current))
	case StopRun:
		w.c.Jobs[a.ID].Active = nil
	case StartMissing:
		w.log = append(w.log, "retry "+a.ID)
	default:
		w.t.Fatalf("unexpected action %#v", action)
	}
}

func (w *world) putJob(text json.RawMessage, j *Job) {
	var stored struct {
		jobs.Job
		Schedules []jobs.Schedule
	}
	w.must(json.Unmarshal(text, &stored))
	j.Job = &stored.Job
	j.Schedules = stored.Schedules
	w.c.Jobs[j.ID] = j
}

func (w *world) put(a *definition.App) {
	a.Configs = map[string]definition.Secret{"c": {Source: conf, Resolved: w.item.Current}}
	name, old := a.Labels[composelabel.Service], w.c.Services[a.ID]
	if a.Instances > 0 && (old == nil || old.App.Instances == 0 || !old.App.SameRunSpec(a)) {
		w.log = append(w.log, fmt.Sprintf("%s %s/%d", name, a.Cmd, w.item.Current))
	}
	if a.Instances == 0 && old != nil && old.App.Instances > 0 {
		w.log = append(w.log, "stop "+name)
	}

	sv := &Service{App: a, Started: a.Instances, Verdict: &services.Verdict{State: services.VerdictStable}}
	switch {
	case a.Instances > 0 && strings.Contains(a.Cmd, "crash"):
		sv.Started = 0
		sv.LastFailure = &Failure{Reason: "exit 1", Task: "t"}
		sv.Verdict = &services.Verdict{State: services.VerdictFailed, Kind: services.FailureCrashing, Cause: "exit 1"}
	case a.Instances > 0 && strings.Contains(a.Cmd, "sick"):
		sv.Tasks = []Task{{ID: "t", Unhealthy: true}}
		sv.Verdict.State = services.VerdictPending
	case a.Instances > 0 && strings.Contains(a.Cmd, "canary"):
		sv.Canary = &services.CanaryStatus{Promotable: true}
	default:
		sv.Ready = a.Instances
		sv.Serving = a.Instances
		sv.RolledOut = true
		sv.Served = a.Instances > 0
	}
	w.c.Services[a.ID] = sv
}

// logRoutes logs who has the host name whenever that changes. It fails if two services have it.
func (w *world) logRoutes() {
	owner := "nobody"
	for _, sv := range w.c.Services {
		if len(sv.App.Expose) > 0 && owner != "nobody" {
			w.t.Errorf("%s and %s have the same host name", owner, sv.App.ID)
		}
		if len(sv.App.Expose) > 0 {
			owner = sv.App.ID
		}
	}

	last := "route nobody"
	for _, line := range w.log {
		if strings.HasPrefix(line, "route ") {
			last = line
		}
	}
	if last != "route "+owner {
		w.log = append(w.log, "route "+owner)
	}
}

// expectLog checks what has happened since the last call.
func (w *world) expectLog(want string) {
	w.t.Helper()
	if got := strings.Join(w.log, ", "); got != want {
		w.t.Errorf("got:  %s\nwant: %s", got, want)
	}
	w.log = nil
}

// expectRunning checks the code and the config of each service that has instances.
func (w *world) expectRunning(want string) {
	w.t.Helper()
	var got []string
	for _, id := range slices.Sorted(maps.Keys(w.c.Services)) {
		if a := w.c.Services[id].App; a.Instances > 0 {
			got = append(got, fmt.Sprintf("%s %s/%d", w.c.name(id), a.Cmd, a.Configs["c"].Resolved))
		}
	}
	if strings.Join(got, ", ") != want {
		w.t.Errorf("got %q, want %q", got, want)
	}
}

func (w *world) expectError(err error, want string) {
	w.t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		w.t.Errorf("got %v, want an error with %q", err, want)
	}
}

func (w *world) expectProblem(want string) {
	w.t.Helper()
	if got := w.status().Problem; !strings.Contains(got, want) || (got == "") != (want == "") {
		w.t.Errorf("got the problem %q, want %q", got, want)
	}
}

// running returns a world that runs version 1 of application.
func running(t *testing.T) *world {
	w := newWorld(t)
	w.up(application(1, "", ""))
	w.expectLog("migrate v1/1, worker v1/1, web v1/1")
	return w
}
