package marathon

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/services"
)

func TestVersionsAreAddressedByNumber(t *testing.T) {
	api := newAPI(t)
	for n := 1; n <= 52; n++ {
		expect(t, api, exchange{"PUT /v2/apps", fmt.Sprintf(`[{"id":"a","cmd":"v%d","instances":0}]`, n), 200, ""})
	}
	expect(t, api, []exchange{
		{"GET /v2/apps/a/versions?embed=history", "", 200, `"history":[{"number":52,`},
		{"GET /v2/apps/a/versions?embed=history", "", 200, `"changed":["cmd"]`},
		{"GET /v2/apps/a/versions/3", "", 200, `"cmd":"v3"`},
		{"GET /v2/apps/a/versions/2", "", 404, "version 2"},
		{"PUT /v2/apps/a", `{"version":"7"}`, 200, ""},
		{"GET /v2/apps/a/versions/53", "", 200, `"cmd":"v7"`},
		{"PUT /v2/apps/a?expectVersion=52", `{"cmd":"late"}`, 409, "now at version 53"},
		{"PUT /v2/apps/a?expectVersion=none", `{"cmd":"late"}`, 409, "already exists"},
		{"PUT /v2/apps/b?expectVersion=53", `{"cmd":"late"}`, 409, "does not exist"},
		{"PUT /v2/apps/a?expectVersion=53", `{"cmd":"next"}`, 200, ""},
	}...)
}

func TestYAMLErrorsNameTheFieldAndLine(t *testing.T) {
	api := newAPI(t)
	for body, want := range map[string]string{
		"id: a\ncmd: x\ncpus: -1\n":    `"path":"/cpus"`,
		"id: a\ncmd: x\nreplicas: 3\n": `did you mean \"instances\"`,
		"id: a\nenv:\n\tA: b\n":        "invalid YAML",
	} {
		w := send(api, "PUT /v2/apps", body, "Content-Type", "application/yaml")
		if got := w.Body.String(); w.Code != 422 || !strings.Contains(got, want) || !strings.Contains(got, `"line":3`) {
			t.Errorf("%q: got %d %s, want 422 with %s in line 3", body, w.Code, got, want)
		}
	}
}

// Opening a definition in the editor and applying it unchanged must not restart the service.
func TestDefinitionTextIsEquivalentToTheDefinition(t *testing.T) {
	for _, fields := range []string{
		`"cmd":"a > b\nc","env":{"V":"1.10","E":""},"instances":0`,
		`"cmd":"x","portDefinitions":[],"upgradeStrategy":{"minimumHealthCapacity":0},"labels":{"a":"no"}`,
		`"cmd":"x","container":{"volumes":[{"containerPath":"data","persistent":{"size":10}}]}`,
		`"container":{"docker":{"image":"nginx"},"portMappings":[{"containerPort":80}]},` +
			`"networks":[{"mode":"container/bridge"}],"healthChecks":[{"protocol":"HTTP","path":"/"}]`,
		`"containers":[{"name":"c","resources":{"cpus":1,"mem":32},"exec":{"command":{"shell":"x"}}}]`,
		`"cmd":"x","mode":"global"`,
		`"cmd":"x","autoscale":{"min":2,"max":4,"cpu":0.5}`,
	} {
		api := newAPI(t)
		expect(t, api, exchange{"PUT /v2/apps", `[{"id":"/shop/a",` + fields + `}]`, 200, ""})
		for _, format := range []string{"yaml", "json"} {
			var got struct{ Text string }
			call := "GET /muster/v1/browse/service-definition?id=/shop/a&format=" + format
			body := expect(t, api, exchange{call, "", 200, ""})
			if err := json.Unmarshal([]byte(body), &got); err != nil || strings.Contains(got.Text, "backoffFactor") {
				t.Errorf("got %s, %v, want a text without defaults", body, err)
			}
			const plan = "PUT /v2/apps?dryRun=true&force=true&partialUpdate=false&embed=changes&format=yaml"
			w := send(api, plan, got.Text, "Content-Type", "application/yaml")
			if !strings.Contains(w.Body.String(), `"changes":[]`) {
				t.Errorf("%s\ngot %s, want no changes", got.Text, w.Body)
			}
		}
	}
}

func TestConditionOfService(t *testing.T) {
	now, two := time.Now(), &definition.App{Instances: 2, Version: "b"}
	old, current := &services.Failure{Version: "a"}, &services.Failure{Version: "b"}
	type s = services.Summary
	canaryAfter := func(state string) s {
		failure := &services.Failure{Version: "b", State: state}
		return s{App: two, Ready: 2, Changing: true, Canary: &services.CanaryStatus{}, LastFailure: failure}
	}
	for name, c := range map[string]struct {
		summary s
		cutOff  int
		want    ServiceCondition
	}{
		"ready":             {s{App: two, Ready: 2}, 0, ConditionRunning},
		"scaled to 0":       {s{App: &definition.App{}}, 0, ConditionStopped},
		"starting":          {s{App: two, Changing: true, Waiting: true, Since: now}, 0, ConditionDeploying},
		"does not fit":      {s{App: two, Changing: true, Waiting: true, Since: now.Add(-time.Hour)}, 0, ConditionDown},
		"failed update":     {s{App: two, Ready: 2, Changing: true, LastFailure: current}, 0, ConditionDegraded},
		"earlier failure":   {s{App: two, Ready: 2, Changing: true, LastFailure: old}, 0, ConditionDeploying},
		"waits for others":  {s{App: two, Ready: 2, Fresh: 2, Changing: true}, 0, ConditionRunning},
		"canary crashed":    {canaryAfter("TASK_FAILED"), 0, ConditionDegraded},
		"node replaced":     {canaryAfter("TASK_GONE_BY_OPERATOR"), 0, ConditionDeploying},
		"crash loop":        {s{App: two, Ready: 2, Failing: true}, 0, ConditionDegraded},
		"node unresponsive": {s{App: two, Ready: 1}, 1, ConditionDegraded},
		"temporary node":    {s{App: two, Ready: 1, Vanished: 1}, 0, ConditionRunning},
		"all nodes":         {s{App: two}, 2, ConditionDown},
	} {
		c.summary.Unresponsive = c.cutOff
		if got := conditionOf(assessment{Summary: c.summary}, now); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestReturnedGlobalDefinitionCanBeSubmittedAgain(t *testing.T) {
	const path, fields = "PUT /v2/apps?partialUpdate=false&force=true", `"id":"a","cmd":"x","mode":"global","instances":2`
	returned := `[{` + fields + `,"version":"2026-01-01T00:00:00.000Z"}]`
	expect(t, newAPI(t), []exchange{
		{path, `[{` + fields + `}]`, 422, "every matching node"},
		{path, returned, 200, ""},
		{path, returned, 200, ""},
	}...)
}
