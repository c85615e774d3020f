package mesos

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

// The third-party clients send no credentials, so their clusters are not secured.
func TestThirdPartyFrameworkRunsThroughEveryPeer(t *testing.T) {
	t.Parallel()
	c := e2e.StartUnsecuredCluster(t, testbed.Config{Nodes: 3})
	watched := watch(t, c.Nodes[1])
	// The event watcher prints nothing until an event occurs. Keep generating events until its output shows that it has
	// subscribed.
	e2e.Await(t, "the first event in the operator's stream", func() bool {
		msh(t, c.Nodes[0])
		return watched.String() != ""
	})
	before := strings.Count(watched.String(), "TASK_FINISHED")
	finished := 0.0
	for _, d := range c.Nodes {
		msh(t, d)
		n, err := d.Metric(t.Context(), "master/tasks_finished") // this metric is 0 on all nodes except the leader
		if err != nil {
			t.Error(err)
		}
		finished += n
	}
	if finished == 0 {
		t.Error("expected a node's metrics to count the finished tasks, but all report 0")
	}
	e2e.Await(t, "the tasks in the operator's event stream", func() bool { return strings.Count(watched.String(), "TASK_FINISHED") >= before+3 })
}

// msh runs a task through a third-party framework and expects it to succeed.
func msh(t *testing.T, d *e2e.Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), e2e.Timeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, filepath.Join(e2e.ClientsDir, "msh"), "-silent", "-master", d.API(), "--", "/bin/true").CombinedOutput()
	if err != nil {
		t.Errorf("msh through %s: %v\n%s", d.Name, err, out)
	}
}

func TestThirdPartyFrameworkSeesTaskFailure(t *testing.T) {
	t.Parallel()
	c := e2e.StartUnsecuredCluster(t, testbed.Config{Nodes: 1})
	ctx, cancel := context.WithTimeout(context.Background(), e2e.Timeout)
	defer cancel()
	if out, err := exec.CommandContext(ctx, filepath.Join(e2e.ClientsDir, "msh"), "-silent", "-master", c.Nodes[0].API(), "--", "/bin/false").CombinedOutput(); err == nil {
		t.Errorf("msh reported a failed task as successful\n%s", out)
	}
}

// A mesos-go framework is offered no more than its role's quota. In one ACCEPT call, the framework reserves resources,
// creates a volume and launches a task. After the task exits, the framework is offered the volume and reads the data
// back. It also receives an inverse offer when maintenance is scheduled.
func TestThirdPartyPipeline(t *testing.T) {
	t.Parallel()
	c := e2e.StartUnsecuredCluster(t, testbed.Config{Nodes: 1})
	d := c.Nodes[0]
	operator(t, d, "quota", "keeper", "0.3", "96")
	out := &e2e.Buffer{}
	ctx, cancel := context.WithTimeout(t.Context(), 2*e2e.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(e2e.ClientsDir, "pipeline"), "-master", d.API(), "-role", "keeper")
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	e2e.Await(t, "the second task to run", func() bool { return strings.Contains(out.String(), "the second task runs") })
	if code, text := e2e.Get(t, d.URL()+"/slaves"); code != http.StatusOK || !strings.Contains(text, `"persistence":{"id":"pipeline"`) {
		t.Errorf("/slaves: %d %s", code, text)
	}
	d.CLI("node", "maintenance", "schedule", d.IP, "--at", "1h", "--for", "30m", "--api", d.API())
	if err := cmd.Wait(); err != nil || !strings.Contains(out.String(), "offered 0.3 cpus") || !strings.Contains(out.String(), "asked to leave") {
		t.Errorf("pipeline: %v\n%s", err, out)
	}
}

// A mesos-go operator tool drains an agent that runs a task of a mesos-go framework.
func TestThirdPartyDrain(t *testing.T) {
	t.Parallel()
	c := e2e.StartUnsecuredCluster(t, testbed.Config{Nodes: 1})
	d := c.Nodes[0]
	ctx, cancel := context.WithTimeout(t.Context(), 2*e2e.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(e2e.ClientsDir, "msh"), "-master", d.API(), "--", "sleep", "1000")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	e2e.Await(t, "the client's task to be listed", func() bool {
		_, text := e2e.Get(t, d.URL()+"/tasks")
		return strings.Contains(text, `"state":"TASK_RUNNING"`)
	})
	if out := operator(t, d, "drain"); out != "DRAINED\n" {
		t.Errorf("drained: %q", out)
	}
	if err := cmd.Wait(); err == nil || ctx.Err() != nil {
		t.Errorf("msh did not fail after its task was killed: %v, %v", err, ctx.Err())
	}
}

// operator runs the third-party operator tool.
func operator(t *testing.T, d *e2e.Node, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), e2e.Timeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, filepath.Join(e2e.ClientsDir, "operator"), append([]string{"-master", d.API()}, args...)...).CombinedOutput()
	if err != nil {
		t.Fatalf("operator %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// watch follows the operator's event stream with a third-party client.
func watch(t *testing.T, d *e2e.Node) *e2e.Buffer {
	t.Helper()
	out := &e2e.Buffer{}
	ctx, cancel := context.WithCancel(context.Background())
	cmd := exec.CommandContext(ctx, filepath.Join(e2e.ClientsDir, "mwatch"), "-master", d.IP, "-port", "5050")
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		cancel()
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cancel()
		_ = cmd.Wait() // the error is expected, because the process was killed
	})
	return out
}

// The scheduler API works with plain HTTP requests and JSON in both directions, as with curl.
func TestSchedulerAPIOverPlainJSON(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 2)
	url := c.OtherNode(c.AwaitLeader()).URL() + "/api/v1/scheduler"
	stream, id := subscribeByHand(t, url, plainSubscribe)
	framework, agent := "", ""
	var offer map[string]any
	for framework == "" || offer == nil {
		e := stream()
		switch e["type"] {
		case "SUBSCRIBED":
			framework = value(e["subscribed"].(map[string]any)["framework_id"])
		case "OFFERS":
			offer = e["offers"].(map[string]any)["offers"].([]any)[0].(map[string]any)
			agent = value(offer["agent_id"])
		}
	}
	if offer["allocation_info"] != nil {
		t.Errorf("a framework without MULTI_ROLE received allocation_info: %v", offer["allocation_info"])
	}
	accept := `{"framework_id":{"value":"` + framework + `"},"type":"ACCEPT","accept":{"offer_ids":[{"value":"` + value(offer["id"]) + `"}],
	 "operations":[{"type":"LAUNCH","launch":{"task_infos":[{"name":"t","task_id":{"value":"t"},"agent_id":{"value":"` + agent + `"},
	 "command":{"value":"echo $GREETING","environment":{"variables":[{"name":"GREETING","value":"hello"}]}},
	 "resources":[{"name":"cpus","type":"SCALAR","scalar":{"value":0.1}},{"name":"mem","type":"SCALAR","scalar":{"value":32}}]}]}}]}}`
	if code, text := e2e.Post(t, url, id, accept); code != http.StatusAccepted || text != "" {
		t.Fatalf("ACCEPT: %d %s", code, text)
	}
	for {
		e := stream()
		if e["type"] != "UPDATE" {
			continue
		}
		status := e["update"].(map[string]any)["status"].(map[string]any)
		ack := `{"framework_id":{"value":"` + framework + `"},"type":"ACKNOWLEDGE","acknowledge":{"agent_id":{"value":"` + agent + `"},
		 "task_id":{"value":"t"},"uuid":"` + status["uuid"].(string) + `"}}`
		if code, text := e2e.Post(t, url, id, ack); code != http.StatusAccepted {
			t.Fatalf("ACKNOWLEDGE: %d %s", code, text)
		}
		if status["state"] == "TASK_FINISHED" {
			break
		}
		if status["state"] != "TASK_STARTING" && status["state"] != "TASK_RUNNING" {
			t.Fatalf("unexpected task state %v: %v", status["state"], status["message"])
		}
	}
	if code, _ := e2e.Post(t, url, id, `{"framework_id":{"value":"`+framework+`"},"type":"TEARDOWN"}`); code != http.StatusAccepted {
		t.Errorf("TEARDOWN: %d", code)
	}
}

func value(id any) string { return id.(map[string]any)["value"].(string) }

const plainSubscribe = `{"type":"SUBSCRIBE","subscribe":{"framework_info":{"user":"root","name":"by hand","failover_timeout":600}}}`

// subscribeByHand subscribes a framework with a plain HTTP request. It returns a reader of the events, and the stream
// ID.
func subscribeByHand(t *testing.T, url, call string) (next func() map[string]any, id string) {
	t.Helper()
	r, err := http.Post(url, "application/json", strings.NewReader(call))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Body.Close() })
	if r.StatusCode != http.StatusOK || r.ContentLength >= 0 || r.Header.Get("Content-Type") != "application/json" {
		t.Fatalf("SUBSCRIBE: %s, length %d, %s", r.Status, r.ContentLength, r.Header.Get("Content-Type"))
	}
	body := bufio.NewReader(r.Body)
	expire := time.AfterFunc(2*e2e.Timeout, func() { r.Body.Close() })
	t.Cleanup(func() { expire.Stop() })
	return func() map[string]any {
		t.Helper()
		line, err := body.ReadString('\n')
		if err != nil {
			t.Fatalf("failed to read a record's length: %v", err)
		}
		size, err := strconv.Atoi(strings.TrimSpace(line))
		if err != nil {
			t.Fatal(err)
		}
		record := make([]byte, size)
		if _, err := io.ReadFull(body, record); err != nil {
			t.Fatal(err)
		}
		if bytes.ContainsRune(record, '\n') {
			t.Errorf("record contains a newline: %s", record)
		}
		var e map[string]any
		if err := json.Unmarshal(record, &e); err != nil {
			t.Fatalf("%v in %s", err, record)
		}
		return e
	}, r.Header.Get("Mesos-Stream-Id")
}
