package api_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"muster/node/api"
	"muster/node/api/files"
	"muster/node/api/masterapi"
	"muster/offers/acl"
	"muster/telemetry/metrics"
)

// TestAllDocumentedMesosEndpointsExist requests each documented endpoint by every path that clients use for it.
func TestAllDocumentedMesosEndpointsExist(t *testing.T) {
	for _, h := range []http.Handler{newWorld(t).populate().lead().handler, agentHandler()} {
		var help struct {
			Processes []struct {
				ID        string
				Endpoints []struct{ Name, Text string }
			}
		}
		get(t, h, "/help?format=json", &help)
		asked := 0
		for _, p := range help.Processes {
			for _, e := range p.Endpoints {
				full := "/" + p.ID + strings.TrimSuffix(e.Name, "/")
				names := []string{full, full + "/"}
				switch p.ID {
				case "hierarchical-allocator(1)":
					continue // needs a leader; covered by explain_test.go
				case "master", "slave(1)":
					names = append(names, e.Name)
				}
				for _, name := range names {
					rec := do(h, request("GET "+name, ""))
					if fine := []int{200, 307, 400, 405}; !slices.Contains(fine, rec.Code) || rec.Code == 400 && !strings.Contains(rec.Body.String(), "path=") {
						t.Errorf("%s: %d %s", name, rec.Code, clip(rec.Body.String()))
					}
				}
				wantSingle(t, do(h, request("GET /help"+full, "")), 200, e.Text)
				asked++
			}
		}
		if asked < 15 {
			t.Errorf("found %d documented endpoints, want at least 15", asked)
		}
	}
}

func TestMesosDebugEndpoints(t *testing.T) {
	master, agent := newWorldWith(t, api.Config{Verbosity: &api.Verbosity{}}, nil).populate().lead().handler, agentHandler()
	for _, c := range []struct {
		handler http.Handler
		line    string
		code    int
		has     string
	}{
		{master, "GET /help", 200, "> `/master/state` "}, {master, "GET /help/master", 200, "/master/weights"}, {master, "GET /help/nothing", 400, "No help available for '/nothing'"},
		{master, "GET /help?format=json", 200, `{"id":"files","endpoints":[{"name":"/browse","text":"`}, {master, "POST /help", 405, "'GET', 'HEAD'"},
		{master, "GET /logging/toggle", 200, "0\n"}, {master, "GET /logging/toggle?level=2&duration=10secs", 200, ""}, {master, "GET /logging/toggle", 200, "2\n"},
		{master, "GET /logging/toggle?level=2", 400, "Expecting 'duration=value'"}, {master, "GET /logging/toggle?duration=1mins", 400, "Expecting 'level=value'"},
		{master, "GET /logging/toggle?level=-1&duration=1mins", 400, "Invalid level '-1'"}, {master, "GET /logging/toggle?level=1&duration=9", 400, "Invalid duration '9'"},
		{master, "DELETE /logging/toggle", 405, "'GET', 'POST'"}, {agent, "GET /logging/toggle", 200, "0\n"},
		{master, "GET /registrar(1)/registry", 200, `"slaves":{"slaves":[{"info":{`}, {master, "GET /registrar(1)/registry", 200, `"weights":[{"info":{"weight":2.5,"role":"ops"}}]`},
		{master, "GET /registrar(1)/registry", 200, `"unreachable":{"slaves":[{"id":{"value":"S3"},"timestamp":{"nanoseconds":7}}]}`},
		{master, "GET /files/debug", 200, "{}"},
		{agent, "GET /slave(1)/containerizer/debug", 200, `{"pending":[{"operation":"launch","args":{"containerId":"c-wait"}}]}`},
		{master, "GET /profiler/start?duration=1secs", 501, "/profiler/start is not supported: "}, {agent, "GET /memory-profiler/download/raw", 501, "the Mesos binary"},
		{master, "GET /monitor/statistics", 404, "/monitor/statistics is part of this node's agent API: send the request to 127.0.0.1:5051"}, {master, "GET /slave(1)/state", 404, "127.0.0.1:5051"},
		{agent, "GET /roles", 404, "/roles is part of the cluster API"}, {agent, "GET /nothing", 404, "Endpoint /nothing not found: see /help"}, {agent, "GET /muster/v1/nothing", 404, "404 page not found"},
		{master, "GET /muster/v1/kill", 405, "Expecting one of { 'POST' }"}, {master, "POST /hierarchical-allocator(1)/offer_constraints_debug", 405, "Expecting one of { 'GET' }"},
	} {
		wantSingle(t, do(c.handler, request(c.line, "")), c.code, c.has)
	}
	wantSingle(t, do(master, request("GET /logging/toggle?level=1&duration=1hrs", "", "Sec-Fetch-Site: cross-site")), 403, "Cross-origin")
}

func TestDebugEndpointsEnforceACLs(t *testing.T) {
	rules, err := acl.Parse([]byte(`{"permissive":false,"get_quotas":[{"principals":{"type":"ANY"},"roles":{"type":"NONE"}}],"get_endpoints":[{"principals":{"type":"ANY"},"paths":{"type":"NONE"}}],"view_roles":[{"principals":{"type":"ANY"},"roles":{"values":["dev"]}}]}`))
	if err != nil {
		t.Fatal(err)
	}
	w := newWorldWith(t, api.Config{ACLs: rules, Verbosity: &api.Verbosity{}}, nil).populate().lead()
	for _, line := range []string{"GET /logging/toggle?level=1&duration=1hrs", "GET /files/debug"} {
		wantSingle(t, do(w.handler, request(line, "")), 403, "")
	}
	wantSingle(t, do(w.handler, request("GET /registrar(1)/registry", "")), 200, `"quota_configs":[],"weights":[]}`)
	secured := masterapi.New(api.Config{Auth: refuseAll{}, AnonymousReads: true, Verbosity: &api.Verbosity{}}, w.gateway, w.views, files.New(nil, "", nil), metrics.New(), nil)
	wantSingle(t, do(secured, request("GET /registrar(1)/registry", "")), 200, "master")
	wantSingle(t, do(secured, request("GET /logging/toggle?level=1&duration=1hrs", "")), 401, "")
}
