package service

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func TestShowPrintsImageAndCommand(t *testing.T) {
	const image = `"container": {"type": "DOCKER", "docker": {"image": "nginx:1"}}`
	for fields, want := range map[string]string{
		image + `, "cmd": "serve"`: "image nginx:1 command serve",
		image:                      "image nginx:1",
		`"args": ["sleep", "1"]`:   "command sleep 1",
		`"pod": {"containers": [{"name": "a", "image": {"id": "redis"}}, {"name": "b"}]}`: "container a (image redis) container b",
	} {
		out, err := execute(t, func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"app": {"id": "/web", "tasks": [], "assessment": {}, %s}}`, fields)
		}, "", "show", "web")
		if err != nil || !strings.HasPrefix(strings.Join(strings.Fields(out), " "), "service /web "+want+" state ") {
			t.Errorf("%s: got %v, want the rows %q:\n%s", fields, err, want, out)
		}
	}
}

func TestShowExplainsRejectedVersion(t *testing.T) {
	for _, canary := range []string{`null`, `{}`, `{"rollout": {"state": "stopped"}}`} {
		out, err := execute(t, func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"app": {"id": "/web", "tasks": [], "canaryStatus": %s, "assessment": {"verdict":
				{"state": "failed", "kind": "errors", "cause": "12 of 84 failed", "remedy": "deploy a fix"}}}}`, canary)
		}, "", "show", "web")
		hasWrongAdvice := strings.Contains(out, "promote") || strings.Contains(out, "failed nodes")
		if err != nil || !strings.Contains(out, "12 of 84 failed; deploy a fix") || hasWrongAdvice {
			t.Errorf("canary %s: got %v:\n%s", canary, err, out)
		}
	}
}

func TestListInPipeHasFixedStatusWords(t *testing.T) {
	for fields, want := range map[string]string{
		`"instances": 0, "assessment": {"condition": "stopped"}`:                                    "-",
		`"quarantine": "bad", "assessment": {"condition": "down"}`:                                  "quarantined: bad",
		`"assessment": {"condition": "deploying", "waitReason": "other", "waitMessage": "no node"}`: "waiting: no node",
	} {
		out, err := execute(t, func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"apps": [{"id": "/web", "tasks": [], %s}]}`, fields)
		}, "", "list")
		if err != nil || !strings.HasSuffix(strings.TrimSpace(out), " "+want) {
			t.Errorf("got %v, want the status %q:\n%s", err, want, out)
		}
	}
}

func TestListMakesOneRequest(t *testing.T) {
	requests := 0
	out, err := execute(t, func(w http.ResponseWriter, _ *http.Request) {
		requests++
		fmt.Fprint(w, `{"apps": [{"id": "/web", "instances": 3, "tasks": [],
			"assessment": {"condition": "down", "reason": "it exits", "ready": 2}}]}`)
	}, "", "list")
	if err != nil || !strings.Contains(out, " 2/3 ") || !strings.Contains(out, "down: it exits") || requests != 1 {
		t.Errorf("got %v after %d requests:\n%s", err, requests, out)
	}
}

func TestShowNamesThePortsThatAreOpenOnNodes(t *testing.T) {
	const own = `"networks": [{"mode": "container", "name": "muster"}], `
	for fields, want := range map[string]string{
		`"networks": [{"mode": "host"}]`:                                  "every port",
		own + `"container": {"portMappings": [{"hostPort": 0}]}`:          "the host ports",
		own + `"pod": {"containers": [{"endpoints": [{"hostPort": 0}]}]}`: "the host ports",
		own + `"container": {"portMappings": [{"containerPort": 80}]}`:    "",
	} {
		out, err := execute(t, func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"app": {"id": "/web", "tasks": [], "assessment": {}, %s}}`, fields)
		}, "", "show", "web")
		_, row, found := strings.Cut(strings.Join(strings.Fields(out), " "), "open on nodes ")
		if err != nil || found != (want != "") || !strings.HasPrefix(row, want) {
			t.Errorf("%s: got %v, want %q:\n%s", fields, err, want, out)
		}
	}
}

func TestShowPrintsTheLimitsOfNewInstances(t *testing.T) {
	for id, want := range map[string]string{
		"/web": "limits cpus:2 mem:unlimited versions", "/shop/web": "limits cpus:2 mem:1024 (with the defaults",
	} {
		out, err := execute(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/muster/v1/groups" {
				fmt.Fprint(w, `[{"id": "/shop", "quota": {"mem": 4096}}]`)
				return
			}
			fmt.Fprintf(w, `{"app": {"id": %q, "tasks": [], "assessment": {}, "mem": 64,
				"resourceLimits": {"cpus": 2, "mem": "unlimited"}}}`, id)
		}, "", "show", id)
		if err != nil || !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			t.Errorf("%s: got %v, want %q:\n%s", id, err, want, out)
		}
	}
}

func TestShowPrintsRulesOfRoutes(t *testing.T) {
	const plain = "a.test -> first port (certificate: auto) "
	for fields, want := range map[string]string{
		`"certificateSecret": "/tls"`:            "a.test -> first port (certificate: secret /tls)",
		`"redirectTo": "https://b.test"`:         "a.test redirects to https://b.test (certificate: auto)",
		`"passwordSecret": "/users"`:             plain + "requires a password from /users",
		`"login": "/shop"`:                       plain + "requires sign-in as a user of /shop",
		`"allowAddresses": ["192.0.2.1", "::1"]`: plain + "only from 192.0.2.1, ::1",
		`"rateLimit": {"perSecond": 0.5}`:        plain + "at most 0.5 requests/s per client (burst 1)",
		`"sticky": true, "canaryPercent": 0`:     plain + "sticky sessions; canaries get 0%",
		`"path": "/api", "stripPath": true`:      "a.test/api -> first port (certificate: auto) strips /api",
	} {
		out, err := execute(t, func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"app": {"id": "/web", "tasks": [], "assessment": {}, "expose": [{"host": "a.test", %s}]}}`,
				fields)
		}, "", "show", "web")
		if err != nil || !strings.Contains(strings.Join(strings.Fields(out), " "), "expose "+want) {
			t.Errorf("%s: got %v, want %q:\n%s", fields, err, want, out)
		}
	}
}
