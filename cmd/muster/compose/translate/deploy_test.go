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
