package compose

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/cmd/muster/compose/dockercli"
	"muster/cmd/muster/compose/translate"
	"muster/node/frameworks/services/marathon"
)

func decodeApp(t *testing.T, text string) (a *marathon.App) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &a); err != nil {
		t.Fatal(err)
	}
	return a
}

func TestUnsupportedCommandsAndFlagsNameTheirEquivalents(t *testing.T) {
	for line, want := range map[string]string{
		"kill -s HUP web": "stop -t 0", "up -dV": "down --volumes", "pull --dry-run": "up --dry-run",
		"run -p 53:53/udp web": "--service-ports", "exec -d web true": "run --detach",
		"logs -fn x":      "--tail",
		"run -v a:/b web": "compose cp", "up --typo": "--help", "stop -t -1": "number of seconds",
	} {
		c := Commands()[0]
		c.SetArgs(strings.Fields(line))
		c.SetOut(io.Discard)
		c.SetErr(io.Discard)
		if err := c.Execute(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
}

func TestUpTimeoutIsADurationOrDockersStopTimeout(t *testing.T) {
	for text, want := range map[string]upFlags{"0": {}, "5m": {timeout: 5 * time.Minute}, "5": {stopTimeout: stopTimeout{new(5)}}} {
		var f upFlags
		err := (upTimeout{&f}).Set(text)
		if err != nil || f.timeout != want.timeout || f.stopTimeout.String() != want.stopTimeout.String() {
			t.Errorf("%s: got %+v and %v", text, f, err)
		}
	}
}

func TestServiceWithPersistentVolumeIsNeverAOneOff(t *testing.T) {
	const labels = `"labels":{"` + oneOffLabel + `":"run-1"}`
	d := &deployed{services: []*marathon.App{
		decodeApp(t, `{"id":"/p/a-run-1",`+labels+`}`), decodeApp(t, `{"id":"/p/b",`+labels+`}`),
		decodeApp(t, `{"id":"/p/c-run-1",`+labels+`,"container":{"volumes":[{"persistent":{"size":1}}]}}`),
	}}
	if got := fmt.Sprint(sortedKeys(d.separateOneOffs().oneOffs.summary())); got != "[/p/a-run-1]" {
		t.Errorf("got %s", got)
	}
}

func TestRunDoesNotEnterTheContainerOfAnotherCommand(t *testing.T) {
	unit := &translate.Unit{Definition: map[string]any{"labels": map[string]any{replacedLabel: "run-1"}}}
	for run, want := range map[string]bool{"run-1": true, "run-2": false, "": false} {
		if stillRuns(decodeApp(t, `{"instances":1,"labels":{"`+replacedLabel+`":"`+run+`"}}`), unit) != want {
			t.Errorf("%q: want %v", run, want)
		}
	}
}

func TestRunDoesNotStopItsServiceToCopyLocalEdits(t *testing.T) {
	u := &update{}
	u.oneOff = "web"
	for instances, allowed := range map[string]bool{"0": true, "1": false} {
		a := decodeApp(t, `{"instances":`+instances+`,"tasks":[],"labels":{"muster.compose.service":"web"}}`)
		if err := u.checkRestartable(&deployed{services: []*marathon.App{a}}); (err == nil) != allowed {
			t.Errorf("with %s instances: got %v", instances, err)
		}
	}
}

func TestOnlyActiveOneOffsBlockChangesToTheirVolumes(t *testing.T) {
	for state, active := range map[string]bool{`"tasks":[]`: true, `"tasks":[],"exited":[{"taskId":"x"}]`: false} {
		a := decodeApp(t, `{"id":"/p/a-run-1","instances":1,"labels":{"`+oneOffLabel+`":"run-1"},`+state+`}`)
		d := (&deployed{services: []*marathon.App{a}}).separateOneOffs()
		for changed, want := range map[string]bool{"/p/a": active, "/p/b": false} {
			if err := d.checkNoOneOffRuns(func(id string) bool { return id == changed }); (err != nil) != want {
				t.Errorf("%s with %s: got %v", changed, state, err)
			}
		}
	}
}

func TestUpDoesNotKillARunThatUsesAServicesVolume(t *testing.T) {
	a := decodeApp(t, `{"id":"/p/db","tasksRunning":1,"labels":{"`+replacedLabel+`":"run-1"}}`)
	u := &update{units: []*translate.Unit{{ID: a.ID, Name: "db"}}, current: &deployed{services: []*marathon.App{a}}}
	if err := u.checkActiveRuns(); !strings.Contains(fmt.Sprint(err), "compose stop db") {
		t.Errorf("got %v", err)
	}
}

func TestContainersHaveDockersNamesAndStates(t *testing.T) {
	a := decodeApp(t, `{"instances":3,"labels":{"muster.compose.project":"p","muster.compose.service":"a"},
		"tasks":[{"id":"x","index":1,"state":"TASK_RUNNING"}],
		"exited":[{"taskId":"y","failed":true,"exitCode":3}]}`)
	var out strings.Builder
	err := dockercli.Print(&out, "{{.Name}} {{ json .Status }}", (&deployed{services: []*marathon.App{a}}).containers())
	if want := "p-a-1 \"Exited (3)\"\np-a-2 \"Up\"\np-a-3 \"Created\"\n"; err != nil || out.String() != want {
		t.Errorf("got %q and %v", out.String(), err)
	}
}

func TestExecPrefersAContainerThatIsNotStopping(t *testing.T) {
	a := decodeApp(t, `{"instances":1,"labels":{"muster.compose.project":"p","muster.compose.service":"a"},
		"tasks":[{"id":"old","state":"TASK_KILLING"},{"id":"new","index":0,"state":"TASK_RUNNING"}]}`)
	list, err := (&deployed{services: []*marathon.App{a}}).running("a", 0)
	if err != nil || list[0].ID != "new" {
		t.Errorf("got %+v and %v", list, err)
	}
}

func TestJobWithoutReplicasIsSkippedExceptByRun(t *testing.T) {
	for oneOff, want := range map[string]int{"": 1, "migrate": 2} {
		migrate := &translate.Unit{Name: "migrate", Skipped: true}
		web := &translate.Unit{Name: "web", Needs: []translate.Dependency{{Unit: migrate}}}
		u := &update{project: &translate.Project{Units: []*translate.Unit{migrate, web}}}
		u.oneOff = oneOff
		if err := u.selectUnits(nil); err != nil || len(u.units) != want || len(web.Needs) > 0 {
			t.Errorf("run %q: got %d units, %d dependencies and %v", oneOff, len(u.units), len(web.Needs), err)
		}
	}
}

func TestFileDefinesServicesOfInactiveProfiles(t *testing.T) {
	c, files := Commands()[0], projectFiles{files: []string{filepath.Join(t.TempDir(), "compose.yaml")}}
	c.SetContext(t.Context())
	if err := os.WriteFile(files.files[0], []byte("services: {tool: {image: box, profiles: [x]}}"), 0o600); err != nil {
		t.Fatal(err)
	}
	if tool, typo := files.defines(c, "tool"), files.defines(c, "typo"); !tool || typo {
		t.Errorf("got %v for the service, and %v for another name", tool, typo)
	}
}
