package node

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"muster/node/agent/state"
	"muster/node/config"
	"muster/node/peers"
	"muster/offers/acl/mask"
)

// plantedPassword is in each part of the definitions below that must be masked.
const plantedPassword = "planted-password"

// passwordDefinitions create an app, a waiting app, a pod, a waiting pod, and a job with a finished and an active run.
var passwordDefinitions = []string{
	`POST /v2/apps {"id":"/shop/web","cpus":0.1,"mem":32,"env":$Env,"fetch":$Files,"labels":$Labels,
		"args":["--password=$Password"],"healthChecks":[$Check],"container":{"type":"DOCKER","docker":$Docker}}`,
	`POST /v2/apps {"id":"/shop/waiting","cmd":"true $Password","cpus":100,"mem":32,"env":$Env,
		"initSteps":[{"name":"a","cmd":"true $Password"},{"name":"b","args":["true","$Password"]}],
		"portDefinitions":[{"port":0,"name":"web"}],"check":{"exec":$Exec},
		"healthChecks":[{"protocol":"HTTP","path":"/?token=$Password"}],
		"readinessChecks":[{"name":"a","protocol":"COMMAND","command":{"argv":["true","$Password"]}}]}`,
	`POST /v2/pods {"id":"/shop/pod","environment":$Env,"containers":[{"name":"c","exec":$Exec,
		"resources":{"cpus":0.1,"mem":32},"labels":{"token":"$Password"},"environment":$Env,"artifacts":$Files}]}`,
	`POST /v2/pods {"id":"/shop/waiting-pod","environment":$Env,"containers":[{"name":"c",
		"exec":$Exec,"healthCheck":{"exec":$Exec},"check":{"exec":$Exec},"resources":{"cpus":100,"mem":32}}]}`,
	`POST /v1/jobs {"id":"shop.report","labels":$Labels,"run":{"cmd":"true $Password","cpus":0.1,"mem":32,"env":$Env,
		"artifacts":$Files,"docker":$Docker,"parameters":{"TOKEN":{"default":"$Password"}}}}`,
}

// routesWithPasswords are the requests whose responses contain a definition or a task.
var routesWithPasswords = []string{
	"GET /v2/apps", "GET /v2/apps?pods=true&embed=assessment", "GET /v2/apps/shop/web", "GET /v2/apps/shop/*",
	"GET /v2/apps/shop/web/versions/1",
	"GET /v2/pods", "GET /v2/pods/shop/pod", "GET /v2/pods::status", "GET /v2/pods/shop/pod::status",
	"GET /v2/pods/shop/pod::versions/1",
	"GET /v2/groups/shop", "GET /v2/groups/shop/apps", "GET /v2/groups/shop/versions/$GroupVersion",
	"GET /v2/queue",
	"GET /muster/v1/browse/service?id=/shop/web",
	"GET /muster/v1/browse/service-definition?id=/shop/web",
	"GET /muster/v1/browse/service-definition?id=/shop/pod&version=1&format=json",

	"GET /v1/jobs?embed=activeRuns,history", "GET /v1/jobs/shop.report?embed=activeRuns,history",
	"GET /v1/jobs/shop.report/runs", "GET /v1/jobs/shop.report/runs/$RunID",
	"GET /muster/v1/browse/job?id=shop.report", "GET /muster/v1/browse/job-definition?id=shop.report",

	"GET /state", "GET /tasks", "GET /muster/v1/browse/task?framework=$FrameworkID&id=$TaskID",
	`POST /api/v1 {"type":"GET_STATE"}`, `POST /api/v1 {"type":"GET_TASKS"}`, `POST /api/v1 {"type":"SUBSCRIBE"}`,
	`POST /api/v1?id_part= {"type":"GET_TASKS"}`,

	"GET $Agent/state", "GET $Agent/files/browse?path=$Sandbox", `POST $Agent/api/v1 {"type":"GET_STATE"}`,
	`POST $Agent/api/v1 {"type":"GET_TASKS"}`, `POST $Agent/api/v1 {"type":"GET_EXECUTORS"}`,
	`POST $Agent/api/v1 {"type":"LIST_FILES","list_files":{"path":"$Sandbox"}}`,
}

func TestViewersSeeNoPasswords(t *testing.T) {
	c := &matrixCluster{testLeader: startSecuredCluster(t, func(cfg *config.Config) {
		cfg.Resources = "cpus:2;mem:512;disk:512"
	})}
	c.addUsers()
	onLeader := tcpEndpoint(c.cfg.API)

	streams := map[string]*bufio.Scanner{} // by user and event type
	for _, user := range []string{"viewer", "deployer"} {
		streams[user+" api_post_event"] = c.openStream(user, http.MethodGet, "/v2/events", "", "text/event-stream")
		streams[user+" TASK_ADDED"] = c.openStream(user, http.MethodPost, "/api/v1", `{"type":"SUBSCRIBE"}`, "*/*")
	}
	variables := c.plantPasswords()
	c.addWorker()

	check := func(user, what, response string) {
		t.Helper()
		masked := strings.HasSuffix(user, "viewer")
		if strings.Contains(response, plantedPassword) == masked || strings.Contains(response, mask.Placeholder) != masked {
			t.Errorf("%s as %s: want masked = %t, got %s", what, user, masked, response)
		}
	}
	for _, request := range routesWithPasswords {
		request = variables.Replace(request)
		for _, user := range []string{"admin", "viewer", "deployer", "group-viewer", "group-deployer"} {
			for _, at := range []endpoint{onLeader, tcpEndpoint(c.worker.cfg.API)} {
				_, body := at.send(t, request, tokenHeader(c.tokens[user]))
				check(user, request, body)
			}
		}
	}
	for name, stream := range streams {
		user, event, _ := strings.Cut(name, " ")
		for stream.Scan() && !strings.Contains(stream.Text(), `"`+event+`"`) {
		}
		check(user, event, stream.Text())
	}

	for _, filter := range []string{"cmd=" + plantedPassword, "label=db.password==" + plantedPassword} {
		for user, wantsMatch := range map[string]bool{"viewer": false, "deployer": true} {
			_, body := onLeader.send(t, "GET /v2/apps?"+filter, tokenHeader(c.tokens[user]))
			if strings.Contains(body, "/shop/") != wantsMatch {
				t.Errorf("%s as %s: want a match = %t, got %s", filter, user, wantsMatch, body)
			}
		}
	}

	// All other routes, such as those of deployments, must not reveal the password either.
	entries, others := c.declaredEntries(), c.variables()
	for _, row := range readMatrix(t) {
		request := others.Replace(cmp.Or(row.request, entries[row.entry]))
		reads := strings.HasPrefix(request, "GET ") || strings.HasPrefix(request, "POST /api/v1 ")
		if !reads || !slices.Contains(row.allowed, "viewer") {
			continue
		}
		at := onLeader
		if strings.HasPrefix(row.entry, "agent ") {
			at = tcpEndpoint(c.cfg.AgentAPI)
		}
		request = strings.NewReplacer("bank/db", "shop/web", "/v1/jobs/missing", "/v1/jobs/shop.report").Replace(request)
		if _, body := at.send(t, request, tokenHeader(c.tokens["viewer"])); strings.Contains(body, plantedPassword) {
			t.Errorf("%s reveals the password to a viewer: %s", request, body)
		}
	}
}

// plantPasswords deploys passwordDefinitions, and returns the variables of routesWithPasswords.
func (c *matrixCluster) plantPasswords() *strings.Replacer {
	parts := strings.NewReplacer(
		"$Password", plantedPassword,
		"$Env", fmt.Sprintf(`{"PASSWORD":%q}`, plantedPassword),
		"$Files", fmt.Sprintf(`[{"uri":"http://user:%s@%s/app.tgz?signature=%[1]s"}]`, plantedPassword, c.cfg.API),
		"$Labels", fmt.Sprintf(`{"muster.compose.image":%q,"db.password":%[1]q}`, plantedPassword),
		"$Exec", fmt.Sprintf(`{"command":{"shell":"true %s"}}`, plantedPassword),
		"$Check", fmt.Sprintf(`{"protocol":"COMMAND","command":{"value":"true %s"},"delaySeconds":600}`, plantedPassword),
		"$Docker", fmt.Sprintf(`{"image":"%s/app:1","parameters":[{"key":"env","value":"KEY=%s"}]}`,
			c.cfg.API, plantedPassword),
	)
	var web *state.Task
	for _, request := range passwordDefinitions {
		c.asAdmin(parts.Replace(request))
		eventually(c.t, "the first app to start", func() bool { // so that it is the first task in the event streams
			tasks := c.agent.State().Tasks
			if web == nil && len(tasks) > 0 && tasks[0].Running {
				web = tasks[0]
			}
			return web != nil
		})
	}

	var run, group struct{ ID, Version string }
	c.check(json.Unmarshal([]byte(c.asAdmin("POST /v1/jobs/shop.report/runs")), &run))
	c.asAdmin("POST /v1/jobs/shop.report/runs/" + run.ID + "/actions/stop")
	eventually(c.t, "the first run to finish", func() bool {
		return strings.TrimSpace(c.asAdmin("GET /v1/jobs/shop.report/runs")) == "[]"
	})
	c.check(json.Unmarshal([]byte(c.asAdmin("POST /v1/jobs/shop.report/runs")), &run))
	eventually(c.t, "the app, the pod and the job to run", func() bool {
		return len(slices.DeleteFunc(slices.Clone(c.agent.State().Tasks), func(t *state.Task) bool { return !t.Running })) == 3
	})

	c.check(json.Unmarshal([]byte(c.asAdmin("GET /v2/groups/shop")), &group))
	c.check(os.WriteFile(filepath.Join(web.Directory, "app.tgz?signature="+plantedPassword), nil, 0o644))
	return strings.NewReplacer(
		"$Agent", peers.AgentsPath+"/one", "$FrameworkID", web.Task.GetFrameworkId().GetValue(),
		"$TaskID", web.Task.GetTaskId().GetValue(), "$Sandbox", web.Directory,
		"$RunID", run.ID, "$GroupVersion", group.Version,
	)
}

// openStream returns the lines of an event stream, which stays open until the test ends.
func (c *matrixCluster) openStream(user, method, path, body, accept string) *bufio.Scanner {
	r, err := http.NewRequestWithContext(c.t.Context(), method, "http://"+c.cfg.API+path, strings.NewReader(body))
	c.check(err)
	r.Header = tokenHeader(c.tokens[user])
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Accept", accept)
	response, err := http.DefaultClient.Do(r)
	c.check(err)
	c.t.Cleanup(func() { response.Body.Close() })
	if response.StatusCode != http.StatusOK {
		c.t.Fatalf("%s %s: %s", method, path, response.Status)
	}
	return bufio.NewScanner(response.Body)
}
