package jobs

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"muster/node/frameworks/definition"
)

func expectInvalid(t *testing.T, err error, path string) {
	t.Helper()
	if errs, ok := errors.AsType[definition.Errors](err); !ok || errs[0].Path != path {
		t.Errorf("got error %v, want a validation error for field %s", err, path)
	}
}

func TestJobWithNetworksRunsWithoutPorts(t *testing.T) {
	for _, fields := range []string{
		`"networks":[{"mode":"host"}]`,
		`"networks":[{"mode":"container/bridge"}]`,
		`"networks":[{"mode":"container","name":"backend"}]`,
		`"networks":[{"mode":"host"}],"docker":{"image":"busybox"}`,
		`"networks":[{"mode":"container/bridge"}],"docker":{"image":"busybox"}`,
		`"networks":[{"mode":"container/bridge"}],"ucr":{"image":{"id":"busybox"}}`,
	} {
		w := newWorld(t, jobJSON("a", fields))
		w.start("a")
		w.end("a", finished)
		w.expect("a", counts{succeeded: 1})
	}
}

func TestJobJoinsTheDefaultNetwork(t *testing.T) {
	w := newWorld(t)
	job, _ := w.parse(jobJSON("a", `"networks":[{"mode":"container"}]`))
	s := w.load()
	if _, err := s.newTemplate(job); err == nil {
		t.Error("a job with an unnamed network was accepted although there is no default network")
	}
	s.policy.DefaultNetwork = "backend"
	if got, err := s.newTemplate(job); err != nil || got.app.Networks[0].Name != "backend" {
		t.Errorf("newTemplate() = %+v, %v; want the default network backend", got, err)
	}
}

func TestInvalidJobsNameTheField(t *testing.T) {
	w := newWorld(t)
	for text, path := range map[string]string{
		`null`:                                          "/",
		`{"id":"a","run":{"cpus":1,"mem":32}}`:          "/run",
		`{"id":"a","run":{"cmd":"x","mem":32}}`:         "/run/cpus",
		`{"id":"a","run":{"cpus":"1"}}`:                 "/run/cpus",
		jobJSON("A b", ""):                              "/id",
		jobJSON(strings.Repeat("x", maxIDLength+1), ""): "/id",
		jobJSON("a", ` / "unheard":1`):                  "/unheard",
		jobJSON("a", `"artifacts":[{"uri":"http://h/f","extrakt":true}]`): "/run/artifacts(0)/extrakt",
		jobJSON("a", `"artifacts":[{"uri":""}]`):                          "/run/artifacts(0)/uri",
		jobJSON("a", `"restart":{"policy":"SOMETIMES"}`):                  "/run/restart/policy",
		jobJSON("a", `"restart":{"activeDeadlineSeconds":-1}`):            "/run/restart/activeDeadlineSeconds",
		jobJSON("a", `"maxRunTimeSeconds":-1`):                            "/run/maxRunTimeSeconds",
		jobJSON("a", `"taskKillGracePeriodSeconds":1e30`):                 "/run/taskKillGracePeriodSeconds",
		jobJSON("a", `"docker":{"image":"x"},"ucr":{"image":{"id":"x"}}`): "/run/docker",
		jobJSON("a", `"ucr":{"image":{"id":"x","kind":"appc"}}`):          "/run/ucr/image/kind",
		jobJSON("a", `"volumes":[{"containerPath":"/d"}]`):                "/run/volumes(0)",
		jobJSON("a", `"volumes":[{"containerPath":"d","persistent":{}}]`): "/run/volumes(0)/persistent",
		jobJSON("a", `"networks":[{"mode":"container"}]`):                 "/run/networks(0)/name",
		jobJSON("a", `"placement":{"constraints":[{"operator":"NEAR"}]}`): "/run/placement/constraints(0)",
	} {
		j, err := ParseJob([]byte(text))
		if err == nil {
			err = w.s.Create(w.now, j)
		}
		expectInvalid(t, err, path)
	}
	for text, path := range map[string]string{
		`{"id":"","cron":"* * * * *"}`:                          "/id",
		`{"id":"s","cron":"0 0 31 2 *"}`:                        "/cron",
		`{"id":"s","cron":"* * * * *","timezone":"Mars"}`:       "/timezone",
		`{"id":"s","cron":"* * * * *","concurrencyPolicy":"X"}`: "/concurrencyPolicy",
	} {
		_, err := ParseSchedule([]byte(text))
		expectInvalid(t, err, path)
	}
}

func TestClusterPolicyAppliesWhenAJobIsAccepted(t *testing.T) {
	w := newWorld(t)
	w.policy.NoRoot = true
	w.failOver()
	j, _ := w.parse(jobJSON("a", ""))
	expectInvalid(t, w.s.Create(w.now, j), "/run/user")
	w.create(jobJSON("a", `"user":"nobody"`))
}

func TestUnnamedContainerNetworkIsTheDefaultNetwork(t *testing.T) {
	w := newWorld(t)
	w.policy.DefaultNetwork = "backend"
	w.failOver()
	w.create(jobJSON("a", `"networks":[{"mode":"container"}]`))
	w.start("a")
	if got := w.launched[0].GetContainer().GetNetworkInfos(); len(got) != 1 || got[0].GetName() != "backend" {
		t.Errorf("networks: %v", got)
	}
}

func TestJobIDsAreNotRestrictedLikeServiceIDs(t *testing.T) {
	for _, id := range []string{"restart", "tasks", "versions", strings.Repeat("x", maxIDLength)} {
		w := newWorld(t, jobJSON(id, "")+`|{"id":"restart","cron":"@daily"}`)
		w.start(id)
		if task := w.launched[0]; task.GetName() != id || len(task.GetTaskId().GetValue()) != len(id)+255-maxIDLength {
			t.Errorf("job %s has a task ID of the wrong length: %s, named %s",
				id, task.GetTaskId().GetValue(), task.GetName())
		}
	}
}

// The expected commands are those of Marathon's TaskBuilder.commandInfo, which Metronome uses.
func TestCmdAndArgsCombineAsInMetronome(t *testing.T) {
	for fields, want := range map[string]string{
		``:                    `true true []`,
		`"args":["echo","x"]`: `false echo ["echo" "x"]`,
		`"args":["-v"],"docker":{"image":"busybox"}`:           `false true ["-v"]`,
		`"args":["true","-v"],"ucr":{"image":{"id":"alpine"}}`: `false true ["true" "-v"]`,
	} {
		w := newWorld(t, jobJSON("a", fields))
		w.start("a")
		c := w.launched[0].GetCommand()
		if got := fmt.Sprintf("%t %s %q", c.GetShell(), c.GetValue(), c.GetArguments()); got != want {
			t.Errorf("%s: got %s, want %s", fields, got, want)
		}
	}
}

// FuzzAcceptedJobLaunches checks that an accepted job is never quarantined, either at launch or after a failover.
func FuzzAcceptedJobLaunches(f *testing.F) {
	for _, fields := range []string{
		`"args":["a"],"user":"nobody","env":{"A":"1","B":{"secret":"s"}},"secrets":{"s":{"source":"db/password"}}`,
		`"docker":{"image":"x","parameters":[{"key":"a","value":"b"}]},"networks":[{"mode":"container","name":"n"}]`,
		`"ucr":{"image":{"id":"x"}},"volumes":[{"containerPath":"/a","hostPath":"/b","mode":"RO"}],"count":2`,
		`"artifacts":[{"uri":"http://h/f.tgz"}],"taskKillGracePeriodSeconds":5,"maxRunTimeSeconds":9,` + onFailure,
		`"placement":{"constraints":[{"attribute":"hostname","operator":"LIKE","value":"a.*"}]} / "labels":{"a":"b"}`,
	} {
		f.Add(jobJSON("a", fields))
	}
	f.Fuzz(func(t *testing.T, text string) {
		w := newWorld(t)
		j, err := ParseJob([]byte(text))
		if err != nil || w.s.Create(w.now, j) != nil {
			return
		}
		for range 2 {
			w.start(j.ID)
			if v := w.view(j.ID); v.Problem != "" || v.History.Failures > 0 {
				t.Fatalf("an accepted job failed to launch: problem %q, last run %+v", v.Problem, v.History.Last())
			}
			w.failOver()
		}
	})
}
