package desired

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"muster/node/frameworks/definition"
	"muster/node/secrets/catalog"
	"muster/offers/registry/gate"
)

// countRequests runs a command against a cluster that has n services, jobs and configs. Its files define them all.
// edit changes the cluster's responses.
func countRequests(t *testing.T, command string, n int, edit *strings.Replacer) (int32, error) {
	files := tree{"node-settings/.gitkeep": "", "quotas/.gitkeep": "", "groups/.gitkeep": ""}
	var apps, jobs, configs []string
	for i := range n {
		service := fmt.Sprintf(`{"id":"/s%d","cmd":"serve"}`, i)
		job := fmt.Sprintf(`{"id":"j%d","run":{"cmd":"work","cpus":1,"mem":32},"schedules":[{"id":"a","cron":"0 1 * * *"}]}`, i)
		files[fmt.Sprintf("services/%d.json", i)], files[fmt.Sprintf("jobs/%d.json", i)] = service, job
		files[fmt.Sprintf("configs/%d.yaml", i)] = fmt.Sprintf("{name: c%d, text: x, scope: {group: /}}", i)
		apps, jobs = append(apps, storedApp(t, service)), append(jobs, strings.NewReplacer(
			`"mem"`, `"maxLaunchDelay":3600,"restart":{"policy":"NEVER"},"mem"`,
			`"cron"`, `"timezone":"UTC","startingDeadlineSeconds":900,"concurrencyPolicy":"ALLOW","enabled":true,"cron"`,
		).Replace(job))
		configs = append(configs, fmt.Sprintf(`{"name":"/c%d","scope":{"group":"/"},"digest":%q}`,
			i, catalog.Value([]byte("x")).Digest()))
	}
	cluster := map[string]string{
		"/v2/apps":                     `{"apps":[` + strings.Join(apps, ",") + `]}`,
		"/v1/jobs":                     `[` + strings.Join(jobs, ",") + `]`,
		"/muster/v1/configs":           `{"items":[` + strings.Join(configs, ",") + `]}`,
		"/muster/v1/settings/profiles": `[]`, "/muster/v1/groups": `[]`, "/roles": `{}`, "/v2/deployments": `[]`,
	}
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		w.Header().Set(gate.Header, fmt.Sprint(gate.Current))
		if r.Method != http.MethodGet || cluster[r.URL.Path] == "" {
			http.Error(w, "requested "+r.URL.Path, http.StatusUnprocessableEntity)
			return
		}
		io.WriteString(w, edit.Replace(cluster[r.URL.Path]))
	}))
	defer server.Close()
	_, err := run(t, nil, append(strings.Fields(command), "--prune", "--api", server.URL, writeTree(t, files))...)
	return requests.Load(), err
}

func storedApp(t *testing.T, def string) string {
	fields, err := definition.Parse([]byte(def))
	if err != nil {
		t.Fatal(err)
	}
	a, err := fields.New()
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(a)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestUnchangedFilesNeedAtMostTenRequests(t *testing.T) {
	for command, perKind := range map[string]int{"apply --dry-run": 11, "apply": 334} {
		if n, err := countRequests(t, command, perKind, strings.NewReplacer()); err != nil || n > 10 {
			t.Errorf("%s: got %d requests and the error %v", command, n, err)
		}
	}
}

func TestLeaderIsAskedAboutEveryPossibleDifference(t *testing.T) {
	for _, c := range []struct{ old, new, want string }{
		{`"serve"`, `"other"`, "/v2/apps"},
		{`"serve"`, `"serve","user":"nobody"`, "/v2/apps"},
		{`"serve"`, `"serve","ofLaterRelease":1`, "/v2/apps"},
		{`"work"`, `"other"`, "/v0/scheduled-jobs/plan"},
		{`"work"`, `"work","ofLaterRelease":1`, "/v0/scheduled-jobs/plan"},
		{`"enabled":true`, `"enabled":false`, "/v0/scheduled-jobs/plan"},
		{`"digest":"`, `"digest":"0`, "/muster/v1/configs/c0"},
		{`"digest"`, `"absent"`, "/muster/v1/configs/c0"},
		{`"group":"/"`, `"group":"/shop"`, "/muster/v1/configs/c0"},
	} {
		_, err := countRequests(t, "apply --dry-run", 1, strings.NewReplacer(c.old, c.new))
		if !strings.Contains(fmt.Sprint(err), "requested "+c.want) {
			t.Errorf("with %s: got %v, want a request for %s", c.new, err, c.want)
		}
	}
}

func TestDefaultNetworkOfJobsIsCheckedOncePerGroup(t *testing.T) {
	const job = `{"id":%q,"run":{"cmd":"x","cpus":1,"mem":32,"maxLaunchDelay":60,"restart":{"policy":"NEVER"},` +
		`"docker":{"image":"box"}%s}}`
	files, listed := tree{}, []string{}
	for _, id := range []string{"shop.a", "shop.b", "shop.c", "shop.d", "tools.a", "tools.b"} {
		files["jobs/"+id+".json"] = fmt.Sprintf(job, id, "")
		listed = append(listed, fmt.Sprintf(job, id, `,"networks":[{"mode":"container/bridge"}]`))
	}
	files["jobs/shop.c.json"] = fmt.Sprintf(job, "shop.c", `,"user":"edited"`)
	files["jobs/shop.d.json"] = fmt.Sprintf(job, "shop.d", `,"networks":[{"mode":"host"}]`)
	var mu sync.Mutex
	var planned []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/v1/jobs":
			fmt.Fprintf(w, "[%s]", strings.Join(listed, ","))
		case scheduledJobsPath + "/plan":
			var j struct{ ID string }
			if err := json.NewDecoder(r.Body).Decode(&j); err != nil {
				t.Error(err)
			}
			mu.Lock()
			defer mu.Unlock()
			planned = append(planned, j.ID)
			fmt.Fprintf(w, `{"changes":[{"beforeText":"id: shop.a","afterText":"id: %s"}]}`, j.ID) // only shop.a is unchanged
		default:
			io.WriteString(w, responses[r.URL.Path])
		}
	}))
	_, err := run(t, nil, "apply", "--dry-run", "--api", server.URL, writeTree(t, files))
	server.Close()
	slices.Sort(planned)
	if want := "[shop.a shop.c shop.d tools.a tools.b]"; fmt.Sprint(planned) != want || !errors.Is(err, driftError(4)) {
		t.Errorf("got dry runs for %v and the error %v, want %s and 4 differences", planned, err, want)
	}
}
