package executor

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestEnvironmentErrorNamesVariable(t *testing.T) {
	for value, want := range map[string]string{
		"": "MESOS_FRAMEWORK_ID is not set", "x": `MUSTER_SUBNET "x"`, "fd00::/16": `MUSTER_SUBNET "fd00::/16"`,
	} {
		if _, err := readEnvironment(func(string) string { return value }); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("error = %v, want %s", err, want)
		}
	}
}

func TestReserveWithholdsWhatAgentDoesNotOffer(t *testing.T) {
	machine := capacity{milliCPUs: 8000, memory: 8192 * mib}
	for offered, want := range map[string]capacity{
		"cpus:2;cpus(web):0.5;mem:1024": {5500, 7168 * mib},
		"cpus:16;mem:16384":             {0, minReservedMemory},
	} {
		if got := machine.reserve(parseResources(t, offered)); got != want {
			t.Errorf("reserve(%s) = %+v, want %+v", offered, got, want)
		}
	}
}

func TestParseHierarchiesOmitsV2(t *testing.T) {
	got := parseHierarchies("3:name=systemd:/\n2:cpu,cpuacct:/a:b\n1:pids:/\n0::/\n")
	if want := []string{"name=systemd", "cpu,cpuacct", "pids"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestWorkingSetExcludesInactiveCache(t *testing.T) {
	for version, files := range map[string]map[string]string{
		"v1": {
			"memory/kubepods/poda/memory.usage_in_bytes": "100\n",
			"memory/kubepods/poda/memory.stat":           "inactive_file 0\ntotal_inactive_file 30\n",
		},
		"v2": {
			"cgroup.controllers":                     "memory\n",
			"kubepods/burstable/poda/memory.current": "100\n",
			"kubepods/burstable/poda/memory.stat":    "anon 70\ninactive_file 30\n",
		},
	} {
		root := t.TempDir()
		for name, content := range files {
			if err := writeFile(filepath.Join(root, name), []byte(content)); err != nil {
				t.Fatal(err)
			}
		}
		for uid, want := range map[string]int64{"a": 70, "deleted": 0} {
			if got, err := detectCgroups(root).workingSet(uid); got != want || err != nil {
				t.Errorf("%s: workingSet(%s) = %d, %v, want %d", version, uid, got, err, want)
			}
		}
	}
}

func TestSupervisorGivesUpOnlyDuringStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		started := make(chan struct{})
		s := supervisor{sandbox: t.TempDir(), started: started, log: discard}
		command := []string{"sh", "-c", "echo starting; echo bad flag >&2; exit 3"}
		if err, want := s.supervise(t.Context(), command), "start sh: exit status 3: bad flag"; fmt.Sprint(err) != want {
			t.Errorf("error = %v, want %s", err, want)
		}
		close(started)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := s.supervise(ctx, command); err != nil {
			t.Errorf("gave up after the node had started: %v", err)
		}
		log, err := os.ReadFile(filepath.Join(s.sandbox, "sh.log"))
		if runs := strings.Count(string(log), "starting"); runs <= 2*maxStartAttempts {
			t.Errorf("the log shows only %d runs: %v", runs, err)
		}
	})
}

func TestProxyForwardsOnlyPulls(t *testing.T) {
	env := environment{socket: filepath.Join(t.TempDir(), "s"), token: "secret"}
	socket, socketErr := net.Listen("unix", env.socket)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if socketErr != nil || err != nil {
		t.Fatal(socketErr, err)
	}
	defer socket.Close()
	go http.Serve(socket, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.URL, " ", r.Header.Get("Authorization"))
	}))
	go servePushedImages(t.Context(), listener, env, discard)
	for path, want := range map[string]string{
		"/v2/app/manifests/1?ns=quay.io": "/v2/app/manifests/1?ns=quay.io Bearer secret",
		"/v2/bank/web/manifests/1":       "404 page not found\n",
		"/state":                         "404 page not found\n",
	} {
		response, err := http.Get("http://" + listener.Addr().String() + path)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		if got, err := io.ReadAll(response.Body); string(got) != want {
			t.Errorf("GET %s = %q, %v, want %q", path, got, err, want)
		}
	}
}
