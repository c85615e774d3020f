package translate

import (
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"muster/isolate/image/format"
)

func TestImageDeclaresServerOnlyForItsOwnCommand(t *testing.T) {
	const restarts, never = "restartPolicy:on-failure", "restartPolicy:never"
	database := &format.Defaults{Ports: []string{"5432/tcp"}, Command: []string{"postgres"}}
	app := &format.Defaults{Ports: []string{"80/tcp"}, Command: []string{"npm", "start"}}
	checked := &format.Defaults{HealthCheck: &v1.HealthConfig{Test: []string{"CMD", "probe"}}}

	for _, c := range []struct {
		image      *format.Defaults
		keys, want string
	}{
		{database, "", restarts},
		{database, "command: postgres -c fsync=on", restarts},
		{database, "command: -c fsync=on", restarts},
		{database, "command: psql -f seed.sql", never},
		{database, "entrypoint: pg_dump", never},
		{database, `restart: "no"`, never},
		{app, "command: npm run migrate", never},
		{app, "command: npm", never},
		{checked, "", restarts},
		{checked, "command: migrate", never},
		{&format.Defaults{Command: []string{"migrate"}}, "", never},
		{nil, "", never},
	} {
		_, got := translateWeb(t, c.keys, c.image)
		expect(t, c.keys, got, []string{c.want})
	}
}

func TestOnlyExplicitRestartNoStaysExitedAfterReboot(t *testing.T) {
	for keys, want := range map[string]bool{
		``:                                      false,
		`volumes: [/v]`:                         false,
		`restart: "no"`:                         true,
		`restart: "no", volumes: [/v]`:          true,
		`restart: "no", deploy: {mode: global}`: true,
	} {
		p, _ := translateWeb(t, keys, nil)
		a, err := parseService(p.Units[0].Definition)
		if err != nil {
			t.Fatal(err)
		}
		if got := a.RunsOnce(); got != want {
			t.Errorf("%s: RunsOnce() = %v, want %v", keys, got, want)
		}
	}
}

func TestOneOffWithPersistentVolumeRunsOnce(t *testing.T) {
	p, _ := translateWeb(t, "volumes: [/v]", nil)
	for _, id := range []string{webID, webID + "-run"} {
		a, err := parseService(p.Units[0].OneOff(OneOff{ID: id}).Definition)
		if err != nil || !a.RunsOnce() {
			t.Errorf("%s would run again after a reboot: %v", id, err)
		}
	}
}
