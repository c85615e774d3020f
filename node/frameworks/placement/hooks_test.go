package placement

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"muster/offers/extension/composelabel"
)

func TestHooksGetNoMoreThanTheirTask(t *testing.T) {
	const (
		docker = `"container":{"type":"DOCKER","docker":{"image":"x"}}`
		asRoot = `[{"command":["id"],"user":"root"}]`
	)
	for _, c := range []struct {
		policy              Policy
		fields, hooks, want string
	}{
		{Policy{}, docker, asRoot, ""},
		{Policy{NoRoot: true}, docker, `[{"command":["id"]}]`, ""},
		{Policy{NoRoot: true}, docker, asRoot, "no_root_submissions"},
		{Policy{NoRoot: true}, docker, `[{"command":["id"],"user":"00:5"}]`, "no_root_submissions"},
		{Policy{NamedUsers: true}, docker, `[{"command":["id"],"user":"70"}]`, "must be a user name"},
		{Policy{}, `"cmd":"true"`, asRoot, "type DOCKER"},
		{Policy{}, `"cmd":"true","container":{"type":"MESOS","docker":{"image":"x"}}`, asRoot, "type DOCKER"},
		{Policy{}, docker, `[{"command":[]}]`, "no command"},
		{Policy{}, docker, `[{"command":["id"],"env":["=a"]}]`, "NAME=value"},
		{Policy{}, docker, `{`, "not a JSON list"},
	} {
		for _, label := range []string{composelabel.PostStart, composelabel.PreStop} {
			a := parseInShop(t, fmt.Sprintf(`"user":"app",%s,"labels":{%q:%q}`, c.fields, label, c.hooks))
			c.policy.Cluster = EmptyCluster{}
			err := c.policy.Validate(a)
			if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("%s with %s: got %v, want %q", c.fields, c.hooks, err, c.want)
			}

			// The API authorizes these users.
			if users := Users(a); c.hooks == asRoot && !slices.Equal(users, []string{"app", "root"}) {
				t.Errorf("%s with %s: got the users %q", c.fields, c.hooks, users)
			}
		}
	}
}
