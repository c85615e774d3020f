package definition

import (
	"encoding/json"
	"strings"
	"testing"
)

// TestMarathonFormsAreAccepted checks that each definition means the same as its canonical form.
func TestMarathonFormsAreAccepted(t *testing.T) {
	const bridge, image = `"networks":[{"mode":"container/bridge"}]`, `"docker":{"image":"i"}`
	for _, c := range [][2]string{
		{`"killSelection":"oldest_first","healthChecks":[{"protocol":"mesos_http","ipProtocol":"ipv6"}]`,
			`"killSelection":"OLDEST_FIRST","healthChecks":[{"protocol":"MESOS_HTTP","ipProtocol":"IPv6"}]`},
		{`"container":{"type":"docker","docker":{"image":"i","network":"bridge","portMappings":[{"protocol":"TCP"}]}}`,
			bridge + `,"container":{` + image + `,"portMappings":[{}]}`},
		{volumes(`{"containerPath":"d","mode":"rw","persistent":{"type":"ROOT","size":1}}`),
			volumes(`{"containerPath":"d","persistent":{"type":"root","size":1}}`)},
		{`"constraints":[["hostname","unique",""],["a","like","(?!b).*"]]`,
			`"constraints":[["hostname","UNIQUE"],["a","LIKE","(?!b).*"]]`},
		{`"container":{"portMappings":[{"containerPort":80}]}`, `"container":{}`},
		{`"networks":[{"name":"n"}]`, `"networks":[{"mode":"container","name":"n"}]`},
		{`"networks":[],"container":{"docker":{"image":"i","network":"BRIDGE"}}`, bridge + `,"container":{` + image + `}`},
		{bridge + `,"container":{"docker":{"image":"i","portMappings":[]},"portMappings":[{"name":"p"}]}`,
			bridge + `,"container":{` + image + `,"portMappings":[{"name":"p"}]}`},
		{`"ipAddress":{},"container":{"docker":{"image":"i","network":"HOST"}}`, `"container":{` + image + `}`},
		{`"ipAddress":{},"container":{"docker":{"image":"i","network":"BRIDGE"}}`, bridge + `,"container":{` + image + `}`},
		{bridge + `,"requirePorts":true`, bridge},
		{`"ports":[0],"portDefinitions":[{"name":"p"}]`, `"portDefinitions":[{"name":"p"}]`},
		{`"readinessChecks":[{"protocol":"https","portName":"default"}],"check":{"tcp":{}}`,
			`"readinessChecks":[{"protocol":"HTTPS","portName":"default"}],"check":{"tcp":{}}`},
		{`"executor":"/e","executorResources":{"cpus":0.1},"healthChecks":[{"port":0}]`,
			`"executor":"/e","healthChecks":[{}]`},
		{`"env":{"A":1.10,"B":12345678901234567},"CPUs":2`, `"env":{"A":"1.10","B":"12345678901234567"},"cpus":2`},
	} {
		got, want := mustParse(t, appWith(c[0])), mustParse(t, appWith(c[1]))
		if !got.Equal(want) {
			t.Errorf("%s\ngot  %s\nwant %s", c[0], encoded(got), encoded(want))
		}
	}
}

func TestOnlyVolumesSelectTheResidentDefaults(t *testing.T) {
	a := mustParse(t, appWith(`"container":{"docker":{"image":"external:1","parameters":[{"key":"persistent:"}]}}`))
	if a.UnreachableStrategy.Disabled || a.UpgradeStrategy != (UpgradeStrategy{MinimumHealthCapacity: 1, MaximumOverCapacity: 1}) {
		t.Errorf("got %s", encoded(a))
	}
	if a = mustMerge(t, a, `{`+volumes(dataVolume)+`}`); !a.UnreachableStrategy.Disabled {
		t.Errorf("adding a volume did not disable the unreachable strategy: %s", encoded(a))
	}
}

func TestPodFieldsAreKept(t *testing.T) {
	const linux = `"linuxInfo":{"ipcInfo":{"mode":"PRIVATE","shmSize":16}}`
	a := mustParse(t, "{"+linux+","+containerWith(linux + `,"check":{"exec":{"command":{"shell":"true"}}},` +
		`"endpoints":[{"name":"e","protocol":["http"]}]`)[1:])
	text, err := json.Marshal(a.PodForm())
	if err != nil {
		t.Fatal(err)
	}
	if strings.Count(string(text), linux) != 2 || !strings.Contains(string(text), `"check":{"exec"`) {
		t.Errorf("got %s", text)
	}
	if a.Pod.LegacySharedCgroups {
		t.Error("LegacySharedCgroups = true for a new pod, want false")
	}
}

func TestPodTotalsAreTheSumOfRoundedAmounts(t *testing.T) {
	const container = `"exec":{"command":{"shell":"x"}},"resources":{"cpus":0.1,"mem":1.0006}}`
	a := mustParse(t, `{"id":"p","containers":[{"name":"a",`+container+`,{"name":"b",`+container+`]}`)
	if a.CPUs != 0.3 || a.Mem != 34.002 {
		t.Errorf("got %v CPUs and %v MiB, want 0.3 and 34.002", a.CPUs, a.Mem)
	}
}

func mustMerge(t *testing.T, old *App, change string) *App {
	t.Helper()
	a, err := merge(old, change)
	if err != nil {
		t.Fatalf("%s into %s: %v", change, encoded(old), err)
	}
	return a
}

func merge(old *App, change string) (*App, error) {
	f, err := Parse([]byte(change))
	if err != nil {
		return nil, err
	}
	a, err := f.Merge(old)
	if err != nil {
		return nil, err
	}
	return a.Resolve(ResolveContext{Previous: old})
}

func TestChangesThatNeedNewInstances(t *testing.T) {
	a := mustParse(t, appWith(`"labels":{"a":"b"},"portDefinitions":[{"name":"p"}]`))
	for same, changes := range map[bool][]string{
		true: {`{}`, `{"instances":5}`, `{"Instances":5}`, `{"labels":{"c":"d"}}`, `{"backoffSeconds":9}`,
			`{"constraints":[["hostname","UNIQUE"]]}`, `{"networks":[{"mode":"host"}],"args":[],"instances":2}`},
		false: {`{"cmd":"y"}`, `{"args":["x"]}`, `{"env":{"A":1}}`, `{"mem":5}`, `{"healthChecks":[{}]}`,
			`{"readinessChecks":[{"portName":"p"}]}`},
	} {
		for _, change := range changes {
			if b := mustMerge(t, a, change); a.SameRunSpec(b) != same || a.Equal(b) != (change == "{}") {
				t.Errorf("after change %s: Same() = %v and Equal() = %v, want %v and %v",
					change, a.SameRunSpec(b), a.Equal(b), same, change == "{}")
			}
		}
	}
	a = mustMerge(t, a, `{"readinessChecks":[{"portName":"p"}]}`)
	if !a.SameRunSpec(mustMerge(t, a, `{"readinessChecks":[{"portName":"p","httpStatusCodesForReady":[204]}]}`)) {
		t.Error("Same() = false after changing only httpStatusCodesForReady, want true")
	}
}

// stored simulates a definition from an earlier release by overwriting some fields of a valid definition.
func stored(t *testing.T, definition, fields string) *App {
	t.Helper()
	var a App
	for _, text := range [][]byte{encoded(mustParse(t, definition)), []byte("{" + fields + "}")} {
		if err := json.Unmarshal(text, &a); err != nil {
			t.Fatal(err)
		}
	}
	return &a
}

func TestStoredDefinitionsStayScalable(t *testing.T) {
	resident, bridged := appWith(volumes(dataVolume)), appWith(`"networks":[{"mode":"container/bridge"}]`)
	for _, old := range []*App{
		stored(t, resident, `"upgradeStrategy":{"maximumOverCapacity":1},"unreachableStrategy":{}`),
		stored(t, resident, `"container":{"docker":{"image":"i","parameters":[{"key":"rm"}]},`+
			`"volumes":[{"containerPath":"/data"}]}`),
		stored(t, bridged, `"requirePorts":true,"container":{"volumes":[{"containerPath":"d","mode":"RW"}]}`),
		stored(t, bridged, `"id":"/x/tasks/y","role":"my team","maxLaunchDelaySeconds":1e30,"dependencies":["/x/A"]`),
		stored(t, bridged, `"check":{"extra":1,"tcp":{}},"healthChecks":[{"path":"/","port":70000,"ipProtocol":"4"}]`),
	} {
		if a := mustMerge(t, old, `{"instances":3,"backoffSeconds":2}`); a.Instances != 3 || !a.SameRunSpec(old) {
			t.Errorf("scaling to 3 instances failed or changed the task configuration from\n%s to\n%s",
				encoded(old), encoded(a))
		}
		if back := mustMerge(t, mustMerge(t, old, `{"instances":0}`), `{"instances":1}`); !back.Equal(old) {
			t.Errorf("scaling to 0 and back changed the definition from\n%s to\n%s", encoded(old), encoded(back))
		}
		if _, err := merge(old, `{"role":"other team"}`); err == nil {
			t.Errorf("%s: an update with an invalid role was accepted, want an error", encoded(old))
		}
	}
}

func TestStoredPodsKeepSharingTheirLimits(t *testing.T) {
	old := stored(t, podWith(`"user":"u"`), `"pod":{"legacySharedCgroups":true}`)
	text, err := json.Marshal(old.PodForm())
	if err != nil {
		t.Fatal(err)
	}
	if again := mustParse(t, string(text)); !again.Pod.LegacySharedCgroups || !again.SameRunSpec(old) {
		t.Errorf("the pod changed when its JSON was parsed again: %s", text)
	}
}

func TestScaledRejectsInvalidCounts(t *testing.T) {
	a := mustParse(t, appWith(`"labels":{"MARATHON_SINGLE_INSTANCE_APP":"true"}`))
	for _, n := range []float64{-1, 0.5, 2, 1e300} {
		if _, err := a.Scaled(n); err == nil {
			t.Errorf("Scaled(%v) succeeded, want an error", n)
		}
	}
}
