package metronome

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"muster/node/feature"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/placement/placementtest"
	"muster/offers/acl"
	"muster/offers/tenant"
)

// fixture serves the API from a scheduler without a cluster.
type fixture struct {
	t         *testing.T
	scheduler *jobs.Scheduler
	api       http.Handler
	grant     acl.Grant
	tenants   tenant.Directory
	pushed    string // the name of the only pushed image
	onlyUser  string // if set, callers may run tasks only as this user
}

func newFixture(t *testing.T, entries map[string][]byte) *fixture {
	f := &fixture{t: t}
	s, err := jobs.New([32]byte{}, entries, placementtest.Policy(&placementtest.Cluster{
		Tenants:  func() tenant.Directory { return f.tenants },
		IsPushed: func(image string) bool { return image == f.pushed },
	}))
	if err != nil {
		t.Fatal(err)
	}
	f.scheduler = s
	f.api = feature.NewMux(Routes(f, Config{Leader: "leader:5050", ACLs: f})...)
	return f
}

func (f *fixture) AuthorizeChange(_, change, user string) error {
	if f.onlyUser != "" && user != f.onlyUser {
		return errors.New(change + " as " + user)
	}
	return nil
}

func (f *fixture) Grant(string) (acl.Grant, bool) { return f.grant, true }

func (f *fixture) AllowsSome(string, acl.Action) bool { return f.grant.Role != acl.Viewer }

func (f *fixture) Do(_ context.Context, do func(*jobs.Scheduler, time.Time) error) error {
	return do(f.scheduler, time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC))
}

// expect sends a request such as "GET /info", and checks the status code and a part of the response.
func (f *fixture) expect(request, body string, code int, part string) *httptest.ResponseRecorder {
	f.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	w := httptest.NewRecorder()
	f.api.ServeHTTP(w, httptest.NewRequest(method, path, strings.NewReader(body)))
	if w.Code != code || !strings.Contains(w.Body.String(), part) {
		f.t.Errorf("%s %s: got %d %s, want %d with %s", request, body, w.Code, w.Body, code, part)
	}
	return w
}

const (
	run      = `"run":{"cmd":"x","cpus":1,"mem":32,"disk":0}`
	asNobody = `"run":{"cmd":"x","cpus":1,"mem":32,"disk":0,"user":"nobody"}`
	daily    = `{"id":"s","cron":"@daily"}`
)

func TestChangesRequireTheRightToRunAsTheJobsUser(t *testing.T) {
	f := newFixture(t, nil)
	f.expect("POST /v1/jobs", `{"id":"a",`+run+`}`, 201, "")
	f.onlyUser = "nobody"
	f.expect("GET /v1/jobs/a", "", 200, "")
	f.expect("POST /v1/jobs/a/runs", "", 403, "start job a as root")
	f.expect("POST /v1/jobs/a/runs/1/actions/stop", "", 403, "stop a run of job a as root")
	f.expect("POST /v1/jobs/a/schedules", daily, 403, "change the schedules of job a as root")
	f.expect("DELETE /v1/jobs/a", "", 403, `"message":"delete job a as root"`)
	f.expect("PUT /v1/jobs/a", `{`+asNobody+`}`, 403, "update job a as root")
	f.expect("POST /v1/jobs", `{"id":"b",`+run+`}`, 403, "create job b as root")
	// The last of the duplicate JSON keys wins.
	f.expect("POST /v1/jobs", `{"id":"b",`+asNobody+`,`+run+`}`, 403, "as root")
	f.expect("POST /v1/jobs", `{"id":"b",`+asNobody+`}`, 201, "")
	f.expect("PUT /v1/jobs/b", `{`+run+`}`, 403, "as root")
}

func TestOnlyScheduledJobsRouteRemovesAMissingSchedule(t *testing.T) {
	f := newFixture(t, nil)
	f.expect("POST /v1/jobs", `{"id":"parent",`+run+`}`, 201, "")
	f.expect("POST /v0/scheduled-jobs", `{"id":"a",`+run+`,"schedules":[`+daily+`]}`, 201, `"nextRunAt":"2026-01-02T`)
	f.expect("PUT /v1/jobs/a", `{`+run+`}`, 200, "@daily")
	f.expect("PUT /v0/scheduled-jobs/a", `{`+run+`,"dependencies":[{"id":"parent"}]}`, 200, `"schedules":[]`)
}

func TestSecondScheduleIsRejectedWithTheReason(t *testing.T) {
	f := newFixture(t, nil)
	f.expect("POST /v0/scheduled-jobs", `{"id":"a",`+run+`,"schedules":[`+daily+`,`+daily+`]}`,
		422, "only one schedule")
	f.expect("POST /v0/scheduled-jobs", `{"id":"a",`+run+`,"schedules":[{"id":"s"}]}`, 422, "/schedules(0)/cron")
	f.expect("POST /v0/scheduled-jobs", `{"id":"a",`+run+`,"schedules":[`+daily+`]}`, 201, "")
	f.expect("POST /v1/jobs/a/schedules", daily, 409, "only one schedule")
	f.expect("PUT /v1/jobs/a/schedules/other", daily, 404, "other")
	f.expect("PUT /v1/jobs/a/schedules/s", `{"id":"s","cron":"@hourly"}`, 200, "@hourly")
	f.expect("DELETE /v1/jobs/a/schedules/s", "", 200, "")
	f.expect("GET /v1/jobs/a/schedules", "", 200, "[]")
}

func TestUnknownScheduleFieldsAreNamedInAWarning(t *testing.T) {
	f := newFixture(t, nil)
	f.expect("POST /v1/jobs", `{"id":"a",`+run+`}`, 201, "")
	w := f.expect("POST /v1/jobs/a/schedules", `{"id":"s","cron":"@daily","time_zone":"x","nextRunAt":null}`, 201, "")
	const want = `299 muster "ignored unknown schedule field time_zone; did you mean timezone?"`
	if got := w.Header().Values("Warning"); len(got) != 1 || got[0] != want {
		t.Errorf("warnings: %q", got)
	}
}

func TestResponseCanBeSentBack(t *testing.T) {
	f := newFixture(t, nil)
	f.expect("POST /v1/jobs", `{"id":"a",`+run+`,"schedules":[`+daily+`]}`, 201, "")
	const get = "GET /v1/jobs/a?embed=activeRuns,history&embed=historySummary"
	before := f.expect(get, "", 200, `"skippedCount":0`).Body.String()
	f.expect("PUT /v0/scheduled-jobs/a", before, 200, "")
	f.expect(get, "", 200, before)
	f.expect("PUT /v1/jobs/a", "null", 422, "expected a JSON object")
}

func TestStoppedRunIsNoLongerListed(t *testing.T) {
	f := newFixture(t, nil)
	f.expect("POST /v1/jobs", `{"id":"a",`+run+`}`, 201, "")
	started := f.expect("POST /v1/jobs/a/runs", "", 201, "INITIAL")
	id := regexp.MustCompile(`2026\w{15}`).FindString(started.Body.String())
	f.expect("GET /v1/queue", "", 200, id)
	f.expect("GET /v1/metrics", "", 200, `"metronome.jobs.active.gauge":{"value":1}`)
	f.expect("POST /v1/jobs/a/runs/"+id+"/actions/stop", "", 200, "")
	f.expect("GET /v1/jobs/a/runs", "", 200, "[]")
	f.expect("GET /v1/jobs/a/runs/"+id, "", 200, "stopped by request")
	f.expect("GET /v1/metrics", "", 200, `"metronome.jobs.failed.counter":{"count":1}`)
}

func TestInfoAndLeader(t *testing.T) {
	f := newFixture(t, nil)
	f.expect("GET /info", "", 200, `"libVersion"`)
	f.expect("GET /leader", "", 200, `{"leader":"leader:5050"}`)
}

func TestQuarantinedJobShowsItsProblem(t *testing.T) {
	f := newFixture(t, map[string][]byte{"job/a": []byte("{")})
	const problem = `"problem":"the stored definition cannot be decoded`
	f.expect("GET /v1/jobs", "", 200, problem)
	f.expect("GET /muster/v1/browse/jobs", "", 200, problem)
	f.expect("GET /muster/v1/browse/jobs?project=shop", "", 200, `"total":0`)
	f.expect("POST /v1/jobs/a/runs", "", 201, "the job is quarantined")
	f.expect("PUT /v1/jobs/a", `{`+run+`}`, 200, `"schedules":[]}`)
}

func TestVersionsKeepTheirNumbersAfterPruningAndFailover(t *testing.T) {
	stored := map[string][]byte{}
	failOver := func(f *fixture) *fixture {
		writes, _, _ := f.scheduler.TakeOutput()
		for _, e := range writes {
			if stored[e.GetKey()] = e.GetValue(); len(e.GetValue()) == 0 {
				delete(stored, e.GetKey())
			}
		}
		return newFixture(t, stored)
	}
	f := newFixture(t, nil)
	f.expect("POST /v1/jobs", `{"id":"a",`+run+`}`, 201, "")
	for i := range 24 {
		f.expect("PUT /v1/jobs/a", `{"description":"`+strings.Repeat("x", i)+`",`+run+`}`, 200, "") // the first is no change
	}
	f = failOver(f)
	f.expect("GET /v1/jobs/a/versions", "", 200, `[{"number":24,`)
	f.expect("GET /muster/v1/browse/job-definition?id=a&version=5", "", 200, `description: xxxx\n`)
	f.expect("GET /muster/v1/browse/job-definition?id=a&version=4", "", 404, "")
	f.expect("PUT /v1/jobs/a?expectVersion=23", `{`+run+`}`, 409, "now at version 24")
	f.expect("PUT /v1/jobs/a?expectVersion=24", `{`+asNobody+`}`, 200, "")
	f.expect("GET /v1/jobs/a/versions", "", 200, `"changed":["run.user","description"]`)
	f.expect("DELETE /v1/jobs/a", "", 200, "")
	if failOver(f); len(stored) != 0 {
		t.Errorf("%d entries remain after the job was deleted", len(stored))
	}
}

func TestPlanValidatesYAMLAndChangesNothing(t *testing.T) {
	f := newFixture(t, nil)
	api := f.api
	f.api = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set("Content-Type", "application/yaml")
		api.ServeHTTP(w, r)
	})
	const plan, job = "POST /v0/scheduled-jobs/plan", "id: a\nrun:\n  cmd: x\n  mem: 32\n  disk: 0\n"
	f.expect(plan, job+"  cpus: 1\n", 200, `"afterText":"id: a\nrun:\n`)
	f.expect(plan, job+"  cpus: -1\n", 422, `"line":6`)
	f.expect(plan, job+"  cpu: 1\n", 422, `did you mean`)
	f.expect("GET /v1/jobs/a", "", 404, "")
	f.expect("POST /v0/scheduled-jobs", job+"  cpus: 1\n", 201, "")
	f.expect(plan, job+"  cpus: 1\n", 200, `"changes":[]`)
	f.expect(plan+"?expectVersion=none", job+"  cpus: 1\n", 409, "already exists")
}

func TestLimitedUserUsesOnlyJobsOfItsGroup(t *testing.T) {
	f := newFixture(t, nil)
	f.expect("POST /v1/jobs", `{"id":"bank.report",`+run+`}`, 201, "")
	f.grant = acl.Grant{Role: acl.Deployer, Group: "/shop"}
	f.expect("POST /v1/jobs", `{"id":"shop.report",`+asNobody+`}`, 201, "")
	f.expect("POST /v1/jobs/shop.report/runs", "", 201, "")
	f.expect("POST /v1/jobs", `{"id":"shop.root",`+run+`}`, 403, "node's file system")
	f.expect("POST /v1/jobs", `{"id":"shop-report",`+asNobody+`}`, 403, "must begin with")
	f.expect("GET /v1/jobs/bank.report", "", 403, "")
	f.expect("GET /muster/v1/browse/job-definition?id=bank.report", "", 403, "")
	f.expect("POST /v1/jobs/bank.report/runs", "", 403, "")
	for _, list := range []string{"GET /v1/jobs", "GET /v1/queue", "GET /muster/v1/browse/jobs"} {
		if body := f.expect(list, "", 200, "shop.report").Body.String(); strings.Contains(body, "bank") {
			t.Errorf("%s shows another group: %s", list, body)
		}
	}
}

func TestRunParametersAreValidated(t *testing.T) {
	f := newFixture(t, nil)
	job := func(fields string) string { return `{"id":"a","run":{"cmd":"x","cpus":1,"mem":32,` + fields + `}}` }
	f.expect("POST /v1/jobs", job(`"parameters":{"A B":{}}`), 422, "not a valid name")
	f.expect("POST /v1/jobs", job(`"parameters":{"A":{}},"env":{"A":"1"}`), 422, "also set in run.env")
	f.expect("POST /v1/jobs", job(`"parameters":{"METRONOME_RUN_ID":{}}`), 422, "muster sets")
	f.expect("POST /v1/jobs", job(`"parameters":{"A":{"defualt":"1"}}`), 422, "did you mean")
	f.expect("POST /v1/jobs", job(`"role":"my team"`), 422, "/run/role")
	f.expect("POST /v1/jobs", job(`"parameters":{"A":{},"B":{"default":"2"}}`), 201, "")
	f.expect("POST /v1/jobs/a/schedules", daily, 422, "needs a default")
	for body, want := range map[string]string{
		``:                                 "needs a value",
		`{"parameters":{"A":"1","C":"3"}}`: "the job declares A, B",
		`{"parameters":{"A":1}}`:           "expected a string",
		`{"parameters":{"A":"\u0000"}}`:    "NUL",
		`{"paramters":{"A":"1"}}`:          "did you mean parameters",
	} {
		f.expect("POST /v1/jobs/a/runs", body, 422, want)
	}
	f.expect("POST /v1/jobs/a/runs", `{"parameters":{"A":""}}`, 201, `"parameters":{"A":"","B":"2"}`)

	f.expect("POST /v1/jobs", `{"id":"plain",`+run+`}`, 201, "")
	f.expect("POST /v1/jobs/plain/runs", `"plain"`, 201, "")
	f.expect("POST /v1/jobs/plain/runs", `{"parameters":{"A":"1"}}`, 422, "declares none")
}

func TestLimitedUserCannotDependOnUsersOfOtherGroups(t *testing.T) {
	f := newFixture(t, nil)
	job := func(id, after string) string {
		return `{"id":"` + id + `","dependencies":[{"id":"` + after + `"}],` + asNobody + `}`
	}
	f.expect("POST /v1/jobs", `{"id":"bank.report",`+run+`}`, 201, "")
	f.expect("POST /v1/jobs", job("shop.stored", "bank.report"), 201, "")
	f.grant = acl.Grant{Role: acl.Deployer, Group: "/shop"}
	f.expect("POST /v1/jobs", job("shop.a", "bank.report"), 403, "dependencies")
	f.expect("POST /v1/jobs", job("shop.a", "bank.missing"), 403, "dependencies")
	f.expect("POST /v1/jobs", job("shop.a", "shop.stored"), 201, "")
	f.expect("PUT /v1/jobs/shop.stored", job("shop.stored", "bank.report"), 200, "")
}

func TestLimitedUserCannotSetParametersOfPrivilegedJob(t *testing.T) {
	f := newFixture(t, nil)
	f.tenants = tenant.NewDirectory(tenant.Groups{"/shop": {Allow: []tenant.Allowance{tenant.NoImage}}}, nil)
	for user, code := range map[string]int{"root": 403, "nobody": 201} {
		f.grant = acl.Grant{}
		f.expect("POST /v1/jobs", `{"id":"shop.`+user+`","run":{"cmd":"x","cpus":1,"mem":32,"user":"`+user+
			`","parameters":{"A":{"default":"1"}}}}`, 201, "")
		f.grant = acl.Grant{Role: acl.Deployer, Group: "/shop"}
		f.expect("POST /v1/jobs/shop."+user+"/runs", `{"parameters":{"A":"2"}}`, code, "parameters")
		f.expect("POST /v1/jobs/shop."+user+"/runs", `{"parameters":{"A":"1"}}`, 201, "")
		f.expect("POST /v1/jobs/shop."+user+"/runs", "", 201, "")
	}
}

func TestLimitedUserCannotReachGroupVolumeOfPrivilegedJob(t *testing.T) {
	job := func(id, user, volume string) string {
		return `{"id":"` + id + `","run":{"cmd":"x","cpus":1,"mem":32,"user":"` + user +
			`","volumes":[{"containerPath":"/v","mode":"RW","groupVolume":"` + volume + `"}]}}`
	}
	f := newFixture(t, nil)
	f.expect("POST /v1/jobs", job("shop.root", "root", "code"), 201, "")
	f.grant = acl.Grant{Role: acl.Deployer, Group: "/shop"}
	f.expect("POST /v1/jobs", job("shop.a", "nobody", "code"), 403, "ask an admin")
	f.expect("PUT /v1/jobs/shop.root", job("shop.root", "nobody", "code"), 403, "ask an admin")
	f.expect("DELETE /v1/jobs/shop.root", "", 403, "ask an admin")
	f.expect("POST /v1/jobs", job("shop.a", "nobody", "data"), 201, "")
}

func TestAdminMustConfirmSharingAVolumeWithDeployers(t *testing.T) {
	f := newFixture(t, nil)
	f.tenants = tenant.Directory{Tenants: []string{"/shop"}}
	job := func(user, labels string) string {
		return `{"id":"shop.` + user + `","labels":{` + labels + `},"run":{"cmd":"x","cpus":1,"mem":32,"user":"` + user +
			`","volumes":[{"containerPath":"/v","mode":"RW","groupVolume":"code"}]}}`
	}
	f.expect("POST /v1/jobs", job("nobody", ""), 201, "")
	f.expect("POST /v1/jobs", job("root", ""), 422, "through /shop/nobody")
	f.expect("POST /v1/jobs", job("root", `"MUSTER_SHARE_VOLUMES":"true"`), 201, "")
}
