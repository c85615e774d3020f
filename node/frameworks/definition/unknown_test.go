package definition

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func unknownIn(t *testing.T, text string) string {
	t.Helper()
	var raw map[string]any
	if err := json.Unmarshal([]byte(text), &raw); err != nil {
		t.Fatal(err)
	}
	var out []string
	for _, u := range UnknownFields(raw) {
		out = append(out, u.Path+">"+u.Suggestion)
	}
	return strings.Join(out, " ")
}

func TestUnknownFieldsComeWithSuggestions(t *testing.T) {
	for _, c := range [][2]string{
		{`{"image":"nginx","replicas":3,"memory":64,"healthCheck":{}}`,
			"healthCheck>healthChecks image>container.docker.image memory>mem replicas>instances"},
		{`{"command":"x","environment":{},"volumes":[],"depends_on":[]}`,
			"command>cmd depends_on>dependencies environment>env volumes>container.volumes"},
		{`{"instance":3,"lables":{},"zebra":1,"portMappings":[]}`,
			"instance>instances lables>labels portMappings>container.portMappings zebra>"},
		{`{"container":{"image":"x","docker":{"volumes":[]},"volumes":[{},{"host_path":"/a"}]}}`,
			"container.docker.volumes>container.volumes container.image>container.docker.image " +
				"container.volumes[1].host_path>container.volumes.hostPath"},
		{`{"healthChecks":[{"interval":1}],"check":{"exec":{"command":{"value":"x"}}}}`,
			"check.exec.command.value>check.exec.command.shell healthChecks[0].interval>healthChecks.intervalSeconds"},
		{`{"env":{"A":{"secrt":"s"}},"unreachableStrategy":{"x":1}}`, "env.A.secrt>env.A.secret unreachableStrategy.x>"},
		{`{"containers":[{"cmd":"x","cpus":1}],"instances":2,"env":{}}`,
			"containers[0].cmd>containers.exec.command.shell containers[0].cpus>containers.resources.cpus " +
				"env>environment instances>scaling.instances"},
		{`{"Pods":[],"groups":[{"id":"g","cmd":"x","apps":[{"cpu":1},{"containers":[],"mem":1}]}]}`,
			"Pods>pods groups[0].cmd> groups[0].apps[0].cpu>cpus groups[0].apps[1].mem>containers.resources.mem"},
		{`{"upgradeStrategy":{"maxOverCapacity":1,"minHealthCapacity":1}}`,
			"upgradeStrategy.maxOverCapacity>upgradeStrategy.maximumOverCapacity " +
				"upgradeStrategy.minHealthCapacity>upgradeStrategy.minimumHealthCapacity"},
		{`{"CPUs":1,"Mem":1,"mem":2}`, "Mem>mem"},
		{`{"a\u001b[2J\n":1}`, `"a\x1b[2J\n">`},
	} {
		if got := unknownIn(t, c[0]); got != c[1] {
			t.Errorf("%s\ngot  %s\nwant %s", c[0], got, c[1])
		}
	}
}

func TestMarathonFieldsAreKnown(t *testing.T) {
	for _, text := range []string{
		`{"ports":[1],"uris":["u"],"storeUrls":[],"residency":{"taskLostBehavior":"WAIT_FOREVER"},"version":"v",
			"versionInfo":{"lastScalingAt":"v"},"tasksRunning":1,"deployments":[{"id":"d"}],"tasks":[{"host":"h"}],
			"lastTaskFailure":{"appId":"a"},"taskStats":{"totalSummary":{}},"labels":{"anything":"x"},"env":{"any":1},
			"ipAddress":{"groups":[],"discovery":{"ports":[{"number":1,"labels":{}}]}},
			"container":{"docker":{"network":"HOST","portMappings":[{"servicePort":1}],"credential":{"principal":"p"}},
			"volumes":[{"external":{"options":{"capability":{"fsType":"xfs"}}}}]}}`,
		`{"containers":[{"linuxInfo":{"seccomp":{"unconfined":true}},"check":{"http":{"scheme":"HTTP"}},
			"image":{"labels":{}}}],"legacySharedCgroups":true,"linuxInfo":{},"scaling":{"maxInstances":3}}`,
		`{"id":"g","version":"v","enforceRole":true,"pods":[{"spec":{"containers":[]},"status":"STABLE","instances":[]}]}`,
	} {
		if got := unknownIn(t, text); got != "" {
			t.Errorf("%s\nhas unknown fields: %s", text, got)
		}
	}
}

func TestUnknownFieldsAreLimited(t *testing.T) {
	raw := map[string]any{}
	for i := range 10 * maxUnknownFields {
		raw[fmt.Sprint(i, strings.Repeat("x", 1000))] = true
	}
	if found := UnknownFields(raw); len(found) != maxUnknownFields || len(found[0].Path) > 2*maxShown {
		t.Errorf("got %d unknown fields and a first path of %d bytes, want %d and at most %d",
			len(found), len(found[0].Path), maxUnknownFields, 2*maxShown)
	}
}

func TestSynonymsNameRealFields(t *testing.T) {
	var occursIn func(s *schema, path string) bool
	occursIn = func(s *schema, path string) bool {
		for _, field := range s.lookup(nil).fields {
			if occursIn(field, path) {
				return true
			}
		}
		return s.lookup(nil).fields != nil && s.hasVisible(path)
	}
	for word, candidates := range synonyms {
		for path := range strings.FieldsSeq(candidates) {
			if !occursIn(appSchema, path) && !occursIn(podSchema, path) && !occursIn(groupSchema, path) {
				t.Errorf("the synonym %s refers to field %s, which does not exist", word, path)
			}
		}
	}
}

func TestExpectsString(t *testing.T) {
	for want, paths := range map[bool]string{
		true: `id cmd args user role version env.A env.A.secret env.apps labels.A constraints dependencies uris ENV.A
			container.docker.image container.docker.parameters.value container.volumes.external.options.size
			container.docker.portMappings.labels.A healthChecks.command.value check.exec.command.argv
			environment.A containers.environment.A containers.image.id scheduling.placement.constraints.value
			groups.groups.apps.env.A pods.containers.name pods.spec.labels.A groups.id`,
		false: `instances cpus env ports resourceLimits.cpus unreachableStrategy tty tasksRunning zebra apps scaleBy
			healthChecks.port containers.resources.mem apps.instances labels.A.B`,
	} {
		for path := range strings.FieldsSeq(paths) {
			if ExpectsString(strings.Split(path, ".")) != want {
				t.Errorf("%s: want %v", path, want)
			}
		}
	}
}
