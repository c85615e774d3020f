package marathon

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
)

func TestOverlongGroupIDsAreRejected(t *testing.T) {
	nested := strings.Repeat(`{"id":"g","groups":[`, 4000) + strings.Repeat(`]}`, 4000)
	api := newAPI(t)
	for _, body := range []string{nested, `{"id":"` + strings.Repeat("/g", 50000) + `"}`} {
		if got := expect(t, api, exchange{"POST /v2/groups", body, 422, "the limit is"}); len(got) > 2000 {
			t.Errorf("the error has %d bytes, want at most 2000", len(got))
		}
	}
}

func TestStoredDeepIDIsListedAndDeleted(t *testing.T) {
	id := strings.Repeat("/g", 50000)
	api := newAPIWithStoredApp(t, id)
	if got := expect(t, api, exchange{"GET /v2/groups", "", 200, `"id":"` + id + `"`}); len(got) > 2*len(id) {
		t.Errorf("the response is too large: %d bytes", len(got))
	}
	expect(t, api, exchange{"DELETE /v2/apps" + id, "", 200, "deploymentId"},
		exchange{"GET /v2/groups", "", 200, `"apps":[],"pods":[],"groups":[]}`})
}

// idle returns the definition of an app whose deployments finish immediately.
func idle(id string) string { return `{"id":"` + id + `","cmd":"x","instances":0}` }

func idlePod(id string) string {
	return `{"id":"` + id + `","scaling":{"kind":"fixed","instances":0},
	"containers":[{"name":"a","exec":{"command":{"shell":"x"}},"resources":{"cpus":0.1,"mem":32}}]}`
}

// field returns a top-level string of a response.
func field(t *testing.T, body, name string) string {
	t.Helper()
	var fields map[string]any
	if err := json.Unmarshal([]byte(body), &fields); err != nil {
		t.Fatal(err)
	}
	text, _ := fields[name].(string)
	return text
}

func TestGroupUpdateChangesOnlyWhatItNames(t *testing.T) {
	expect(t, newAPI(t), []exchange{
		{"POST /v2/apps", idle("/other"), 201, ""},
		{"POST /v2/groups", `{"id":"g","dependencies":["/other"],"apps":[` + idle("a") + `]}`, 201, ""},
		{"POST /v2/pods", idlePod("/g/pod"), 201, ""},

		{"PUT /v2/groups/g", `{"id":"/g/sub","apps":[` + idle("b") + `]}`, 200, ""},
		{"GET /v2/apps/g/a", "", 200, ""},
		{"GET /v2/groups/g/apps", "", 200, `"id":"/g/sub/b"`},
		{"PUT /v2/groups/g", `{"id":"/h","apps":[]}`, 422, "outside"},
		{"PUT /v2/groups/g", `{"apps":[` + idle("/other") + `]}`, 422, `"/apps(0)/id","errors":["Identifier is not child`},
		{"PUT /v2/groups/g", `{"groups":[{"id":"../h"}]}`, 422, `"/groups(0)/id"`},
		{"PUT /v2/groups/g", `{"groups":[{"id":"."}]}`, 422, `"/groups(0)/id"`},
		{"PUT /v2/groups/g", `{"apps":{}}`, 422, `expecting an array`},

		{"PUT /v2/groups/g", `{"enforceRole":true,"groups":[{"id":"sub","apps":[]}]}`, 422, "in separate requests"},
		{"PATCH /v2/groups/g", `{"enforceRole":true}`, 200, ""},
		{"GET /v2/groups/g", "", 200, `"dependencies":["/other"]`},
		{"PUT /v2/groups/g", `{"id":"g","dependencies":[],"pods":[],"apps":[` + idle("c") + `]}`, 200, ""},
		{"GET /v2/groups/g", "", 200, `"enforceRole":true`},
		{"GET /v2/groups/g", "", 200, `"pods":[{"id":"/g/pod","spec":{`},
		{"GET /v2/apps/g/c", "", 200, `"role":"g"`},
		{"GET /v2/apps/g/a", "", 404, ""},
		{"GET /v2/apps/g/sub/b", "", 200, ""},
		{"PATCH /v2/groups/g/sub", `{"enforceRole":true}`, 422, "top-level"},
		{"PATCH /v2/groups/none", `{"enforceRole":true}`, 404, ""},

		{"PUT /v2/groups/g", `{"groups":[]}`, 200, ""},
		{"GET /v2/groups/g/sub", "", 404, ""},
	}...)
}

func TestGroupFromGetCanBeSentBack(t *testing.T) {
	api := newAPI(t)
	group := expect(t, api,
		exchange{"POST /v2/groups", `{"id":"g","pods":[` + idlePod("p") + `],
			"groups":[{"id":"e"},{"id":"s","dependencies":["../p"],"apps":[` + idle("a") + `]}]}`, 201, ""},
		exchange{"GET /v2/groups", "", 200, `"id":"/g/s/a"`})
	if w := send(api, "PUT /v2/groups", group); w.Code != 200 || w.Header().Get("Warning") != "" {
		t.Error(w.Code, w.Header(), w.Body)
	}
	inner := group[strings.Index(group, `{"id":"/g"`):] // the root's version changes with every deployment
	expect(t, api, exchange{"GET /v2/groups", "", 200, inner})
}

func TestScaleByIsValidated(t *testing.T) {
	expect(t, newAPI(t), []exchange{
		{"POST /v2/apps", `{"id":"/g/a","cmd":"x"}`, 201, ""},
		{"PUT /v2/groups/g?force=true", `{"scaleBy":-1}`, 422, `"path":"/scaleBy"`},
		{"PUT /v2/groups/g?force=true", `{"scaleBy":1e300}`, 422, `"path":"/scaleBy"`},
		{"PUT /v2/groups/g?force=true", `{"scaleBy":"2"}`, 422, `"path":"/scaleBy"`},
		{"PUT /v2/groups/g?force=true", `{"scaleBy":2,"apps":[]}`, 422, `"path":"/scaleBy"`},
		{"PUT /v2/groups/none", `{"scaleBy":2}`, 404, ""},
		{"GET /v2/apps/g/a", "", 200, `"instances":1,`},
	}...)
}

func TestEmptyGroupsExist(t *testing.T) {
	expect(t, newAPI(t), []exchange{
		{"POST /v2/groups", `{"id":"/a/b"}`, 201, ""},
		{"POST /v2/groups", `{"id":"/a/b"}`, 409, ""},
		{"GET /v2/groups/a/b", "", 200, `"apps":[]`},
		{"DELETE /v2/groups/a/b", "", 200, ""},
		{"GET /v2/groups/a/b", "", 404, ""},
		{"GET /v2/groups/a", "", 200, `"groups":[],"enforceRole":false`},
		{"POST /v2/apps", idle("/c/d/e"), 201, ""},
		{"DELETE /v2/apps/c/d/e", "", 200, ""},
		{"GET /v2/groups/c/d", "", 200, ""},
		{"POST /v2/apps", idle("/c"), 201, ""}, // replaces the empty group
		{"GET /v2/groups/c", "", 404, ""},
		{"DELETE /v2/groups", "", 200, ""},
		{"GET /v2/groups", "", 200, `"apps":[],"pods":[],"groups":[]}`},
	}...)
}

func TestConflictingIDsAreRejected(t *testing.T) {
	const both = "may not have the same identifier"
	expect(t, newAPI(t), []exchange{
		{"POST /v2/apps", idle("/g/a"), 201, ""},
		{"POST /v2/pods", idlePod("/g/p"), 201, ""},
		{"POST /v2/apps", idle("/g"), 422, both},
		{"POST /v2/pods", idlePod("/g/a/b/c"), 422, both},
		{"POST /v2/groups", `{"id":"/g/a"}`, 409, "already exists"},
		{"PUT /v2/groups/g/a/b", `{}`, 422, both},
		{"PUT /v2/groups/h", `{"apps":[` + idle("x") + `],"groups":[{"id":"x"}]}`, 422, both},
		{"PUT /v2/apps", `[` + idle("/x") + `,` + idle("/x/y") + `]`, 422, both},
		{"PUT /v2/groups/h", `{"apps":[` + idle("x") + `,` + idle("/h/x") + `]}`, 422, "defined twice"},
		{"PUT /v2/groups/h", `{"groups":[{"id":"x"},{"id":"x"}]}`, 422, "defined twice"},
		{"PUT /v2/apps", `[` + idle("x") + `,` + idle("/x") + `]`, 422, "defined twice"},
		{"PUT /v2/groups/g", `{"apps":[` + idle("p") + `]}`, 422, "is a pod"},
		{"GET /v2/groups/h", "", 404, ""},
		// One update may turn an app into a group, and a group into an app.
		{"PUT /v2/groups/g", `{"apps":[],"groups":[{"id":"a","apps":[` + idle("b") + `]}]}`, 200, ""},
		{"PUT /v2/groups/g", `{"apps":[` + idle("a") + `],"groups":[]}`, 200, ""},
	}...)
}

func TestGroupVersions(t *testing.T) {
	api := newAPI(t)
	version := func(call, body string, code int) string {
		return field(t, expect(t, api, exchange{call, body, code, ""}), "version")
	}
	before := version("POST /v2/apps", idle("/other"), 201)
	first := version("POST /v2/groups", `{"id":"g","dependencies":["/other"],"apps":[`+idle("a")+`]}`, 201)
	second := version("PUT /v2/groups/g", `{"dependencies":[],"apps":[],"groups":[{"id":"sub"}]}`, 200)
	expect(t, api, []exchange{
		{"GET /v2/groups/g", "", 200, `"dependencies":[],"version":"` + second},
		{"GET /v2/groups/g/versions", "", 200, `["` + second + `","` + first + `"]`},
		{"GET /v2/groups/g/versions/" + first, "", 200, `["/other"],"version":"` + first + `","apps":[{"id":"/g/a"`},
		{"GET /v2/groups/versions/" + before, "", 200, `"groups":[]`},
		{"GET /v2/groups/g/versions/" + before, "", 404, ""},
		{"PUT /v2/groups/g", `{"version":"` + before + `"}`, 404, ""},
		{"PUT /v2/groups/g", `{"id":"/g","version":"` + first + `"}`, 200, ""},
		{"GET /v2/groups/g", "", 200, `"dependencies":["/other"]`},
		{"GET /v2/apps/g/a", "", 200, ""},
		{"GET /v2/groups/g/sub", "", 404, ""},
		{"PUT /v2/groups/g/versions/" + second, "", 200, ""},
		{"GET /v2/groups/g/sub", "", 200, ""},
		{"GET /v2/groups/none/versions", "", 404, ""},
	}...)
}

// FuzzGroups sends two group definitions, one after the other. It checks that every accepted definition can be read,
// launched and deleted, and that a dry run has the same outcome as the real request.
func FuzzGroups(f *testing.F) {
	seeds := []string{
		`{"id":"g","dependencies":["/h"],"apps":[{"id":"a","cmd":"x","dependencies":["s"]}],
		  "groups":[{"id":"s","apps":[{"id":"b","cmd":"x","ports":[0,10000],"healthChecks":[{"portIndex":1}]}]}]}`,
		`{"id":"g","enforceRole":true,"pods":[` + idlePod("p") + `],"groups":[{"id":"a/b"}]}`,
		`{"apps":[{"id":"g/a","container":{"docker":{"image":"i","network":"BRIDGE","portMappings":[{"containerPort":80}]},
		  "volumes":[{"containerPath":"d","mode":"RW","persistent":{"size":1}}]},"constraints":[["a","LIKE","b"]]}]}`,
		`{"id":"g","scaleBy":2.5}`,
		`{"id":"g","version":"2026-01-01T00:00:00Z"}`,
	}
	for n, seed := range seeds {
		f.Add(seed, seeds[(n+1)%len(seeds)])
		f.Add(seeds[0], seed)
	}
	f.Fuzz(func(t *testing.T, first, second string) {
		api := newAPI(t)
		for _, body := range []string{first, second} {
			plan, real := send(api, "PUT /v2/groups?force=true&dryRun=true", body), send(api, "PUT /v2/groups?force=true", body)
			if real.Code >= 500 || plan.Code != real.Code || real.Code != 200 && plan.Body.String() != real.Body.String() {
				t.Fatalf("dry run: %d %s\nreal: %d %s", plan.Code, plan.Body, real.Code, real.Body)
			}
			inScheduler(t, api, func(s *services.Scheduler, now time.Time) error {
				for _, st := range s.Services(now, func(string) bool { return true }) {
					if err := placement.Validate(st.App); err != nil {
						return fmt.Errorf("invalid service %s was accepted: %w", st.App.ID, err)
					}
				}
				return nil
			})
			expect(t, api, exchange{"GET /v2/groups", "", 200, ""}, exchange{"GET /v2/deployments", "", 200, ""})
		}
		expect(t, api, exchange{"DELETE /v2/groups?force=true", "", 200, ""},
			exchange{"GET /v2/groups", "", 200, `"apps":[],"pods":[],"groups":[]}`})
	})
}
