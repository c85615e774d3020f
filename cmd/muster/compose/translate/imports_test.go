package translate

import (
	"slices"
	"testing"

	"muster/cmd/muster/compose/storage"
	"muster/node/frameworks/definition"
	"muster/node/secrets/catalog"
)

func TestWrittenLocalFilesBecomeVolumes(t *testing.T) {
	localFiles["/project"] = catalog.Content{{Path: "main.js"}}
	defer delete(localFiles, "/project")
	for file, want := range map[string][]string{
		`a: {volumes: ["./app.conf:/c"]}`:                             {"compose/bind.app.conf/file,", "!config"},
		`a: {volumes: ["./html:/v:ro"]}, b: {volumes: ["./html:/v"]}`: {"compose/bind.html,", "!config"},
		`a: {volumes: ["./html:/v:ro", "./html/up:/u"]}`:              {"compose/bind.html/up,", "!config"},
		`a: {volumes: ["./app.conf:/c:ro", ".:/app", "./new:/n"]}`:    {"bind../app.conf,", "bind../new,", "!config"},
		`a: {volumes: ["./html:/v"], deploy: {mode: global}}`:         {"read-only, because the service is global", "mode:RO"},
	} {
		c := newFakeCluster()
		expect(t, file, c.up(t, file), want)
		expect(t, file+" again", c.up(t, file), want)
		c.record = nil
		expect(t, file+" without the record", c.up(t, file), want)
	}
}

func TestConfigOfRunningServiceDoesNotBecomeVolume(t *testing.T) {
	const file = `a: {volumes: ["./app.conf:/c"]}`
	c := newFakeCluster()
	expect(t, "read-only", c.up(t, `a: {volumes: ["./app.conf:/c:ro"]}`), []string{"config:", "!groupVolume"})
	expect(t, "writable", c.up(t, file), []string{"mode:RO", "deployed that way"})
	c.Users["/my-shop/a"] = storage.User{Stopped: true}
	expect(t, "after down", c.up(t, file), []string{"groupVolume:compose/bind.app.conf/file,"})
}

func TestDockerVolumeIsImportedOrRejected(t *testing.T) {
	for file, want := range map[string][]string{
		userA: {"groupVolume:compose/vol,", "groupVolume:compose/anonymous.v_data,"},
		userA + "; vol: {x-muster: {scope: instance}}": {"error", "has data in Docker"},
	} {
		c := newFakeCluster()
		c.InDocker = func(storage.Source) bool { return true }
		c.ImageVolumes = map[string][]string{"/my-shop/a": {"/v/data"}}
		expect(t, file, c.up(t, file), want)
	}
}

func TestWritableConfigurationDoesNotPutReplicasOnOneNode(t *testing.T) {
	const replicated = `a: {volumes: ["./app.conf:/c"], scale: 3}`
	readOnly, volume := []string{"mode:RO", "!mode:RW", "has several replicas"}, []string{"groupVolume", "!config"}
	for file, want := range map[string][]string{
		replicated: readOnly,
		replicated + `, b: {volumes: ["./app.conf:/c:ro"]}`:                                         readOnly,
		replicated + `, b: {volumes: ["./app.conf:/c"]}`:                                            volume,
		`a: {volumes: ["./html:/v"], scale: 3}`:                                                     volume,
		`a: {volumes: ["./html:/v"], deploy: {replicas: 3, placement: {max_replicas_per_node: 1}}}`: readOnly,
	} {
		expect(t, file, newFakeCluster().up(t, file), want)
	}
	c := newFakeCluster()
	c.up(t, replicated)
	expect(t, "deployed", c.up(t, replicated), append(readOnly, "!`down`"))

	c = newFakeCluster()
	c.up(t, `a: {volumes: ["./app.conf:/c"]}`)
	expect(t, "scaled up", c.up(t, replicated), volume)
}

func TestWritableBindDoesNotPinReplicasThatNeedSeveralNodes(t *testing.T) {
	readOnly, volume := []string{"mode:RO", "!mode:RW", "has several replicas"}, []string{"groupVolume", "!config"}
	for keys, want := range map[string][]string{
		`scale: 2, ports: [{target: 80, published: "80", mode: host}]`: readOnly,
		`scale: 1, ports: [{target: 80, published: "80", mode: host}]`: volume,
		`scale: 2, ports: [{target: 80, mode: host}]`:                  volume,
		`scale: 2, ports: ["80:80"]`:                                   volume,
		`scale: 2, network_mode: host`:                                 readOnly,
		`scale: 2, x-muster: {constraints: [[hostname, UNIQUE]]}`:      readOnly,
		`scale: 2, x-muster: {constraints: [[hostname, IS, one]]}`:     volume,
	} {
		expect(t, keys, newFakeCluster().up(t, `a: {volumes: ["./html:/v"], `+keys+`}`), want)
	}
}

// 0.7.0 gave each container of a global service a writable copy.
func TestUpdateDoesNotDeleteDataInWritableCopies(t *testing.T) {
	for source, want := range map[string][]string{
		"html":     {"error", "whose changes an update would delete"},
		"app.conf": {"is mounted read-only", "mode:RO"},
	} {
		c := newFakeCluster()
		mounts := []definition.Volume{{ContainerPath: "/v", Config: "bind." + source, Mode: "RW"}}
		c.Users["/my-shop/a"] = UserOf("/my-shop/a", nil, mounts)
		expect(t, source, c.up(t, `a: {volumes: ["./`+source+`:/v"], deploy: {mode: global}}`), want)
	}
}

func TestMissingSourceNeedsAWriter(t *testing.T) {
	const reader = `a: {volumes: ["./certs:/c:ro"]}`
	rejected, accepted := []string{"error services.a.volumes", "does not exist"}, []string{"!error"}
	for file, want := range map[string][]string{
		reader:                                rejected,
		`a: {volumes: ["./config.js:/c:ro"]}`: rejected,
		reader + `, b: {volumes: ["./certs:/c:ro"], profiles: [p]}`: rejected,
		reader + `, b: {volumes: ["./certs:/c"], profiles: [p]}`:    accepted,
		reader + `, b: {volumes: ["./certs:/c"]}`:                   accepted,
		reader + `, b: {volumes: ["./certs/live:/c"]}`:              accepted,
	} {
		expect(t, file, newFakeCluster().up(t, file), want)
	}
}

func TestMissingExternalVolumeIsReported(t *testing.T) {
	loaded, err := load(`{services: {a: {image: i, volumes: ["pg:/v"]}}, volumes: {pg: {external: true}}}`)
	if err != nil {
		t.Fatal(err)
	}
	for inDocker, want := range map[bool][]string{false: {"pg"}, true: nil} {
		in := input(loaded.WithServicesDisabled()) // copies the project
		in.InDocker = func(storage.Source) bool { return inDocker }
		if p, err := Translate(in); err != nil || !slices.Equal(p.MissingExternal, want) {
			t.Errorf("in Docker: %v: got %v, %v, want %v", inDocker, p.MissingExternal, err, want)
		}
	}
}
