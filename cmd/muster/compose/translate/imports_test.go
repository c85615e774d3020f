package translate

import (
	"slices"
	"testing"

	"muster/cmd/muster/compose/storage"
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
		`a: {volumes: ["./html:/v"], deploy: {mode: global}}`:         {"error", "because the service is global"},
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
	expect(t, "writable", c.up(t, file), []string{"error", "deployed that way"})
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
	rejected, volume := []string{"error", "has several replicas"}, []string{"groupVolume", "!config"}
	for file, want := range map[string][]string{
		replicated: rejected,
		replicated + `, b: {volumes: ["./app.conf:/c:ro"]}`:                                         rejected,
		replicated + `, b: {volumes: ["./app.conf:/c"]}`:                                            volume,
		`a: {volumes: ["./html:/v"], scale: 3}`:                                                     volume,
		`a: {volumes: ["./html:/v"], deploy: {replicas: 3, placement: {max_replicas_per_node: 1}}}`: rejected,
	} {
		expect(t, file, newFakeCluster().up(t, file), want)
	}
	c := newFakeCluster()
	c.up(t, `a: {volumes: ["./app.conf:/c"]}`)
	expect(t, "scaled up", c.up(t, replicated), volume)
}

func TestWritableBindDoesNotPinReplicasThatNeedSeveralNodes(t *testing.T) {
	rejected, volume := []string{"error", "has several replicas"}, []string{"groupVolume", "!config"}
	for keys, want := range map[string][]string{
		`scale: 2, ports: [{target: 80, published: "80", mode: host}]`: rejected,
		`scale: 1, ports: [{target: 80, published: "80", mode: host}]`: volume,
		`scale: 2, ports: [{target: 80, mode: host}]`:                  volume,
		`scale: 2, ports: ["80:80"]`:                                   volume,
		`scale: 2, network_mode: host`:                                 rejected,
		`scale: 2, x-muster: {constraints: [[hostname, UNIQUE]]}`:      rejected,
		`scale: 2, x-muster: {constraints: [[hostname, IS, one]]}`:     volume,
	} {
		expect(t, keys, newFakeCluster().up(t, `a: {volumes: ["./html:/v"], `+keys+`}`), want)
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
