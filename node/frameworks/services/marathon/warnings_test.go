package marathon

import (
	"strings"
	"testing"
)

func TestDeploymentWarnsOfUnencryptedBackups(t *testing.T) {
	app := func(backup string) string {
		return `{"id":"/db","cmd":"x","container":{"volumes":[{"containerPath":"data","persistent":{"size":8}}]},
			"backup":{"schedule":"0 3 * * *",` + backup + `}}`
	}
	const bucket = `"to":"s3://backups","secret":"s3"`
	api := newAPI(t)
	for _, c := range []struct {
		call, body string
		warns      bool
	}{
		{"PUT /v2/apps?dryRun=true&partialUpdate=false", "[" + app(bucket) + "]", true},
		{"POST /v2/apps", app(bucket), true},
		{"PUT /v2/apps/db?force=true", `{"instances":2}`, false},
		{"PUT /v2/apps/db?force=true", app(bucket + `,"keySecret":"key"`), false},
		{"PUT /v2/groups?force=true", `{"id":"/","apps":[` + app(bucket) + "]}", true},
		{"PUT /v2/apps/db?force=true", app(`"to":"/mnt/backups"`), false},
	} {
		response := send(api, c.call, c.body)
		warning := response.Header().Get("Warning")
		if response.Code/100 != 2 || strings.Contains(warning, "/db leave the cluster unencrypted") != c.warns {
			t.Errorf("%s %s: got the warning %q and the response %s", c.call, c.body, warning, response.Body)
		}
	}
}
