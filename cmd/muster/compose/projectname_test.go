package compose

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"muster/node/apitypes"
	"muster/node/users"
)

func TestDownSelectsProjectsInUsersGroup(t *testing.T) {
	mux := fakeCluster(t)
	mux.Handle(users.WhoamiPath, respond(http.StatusOK, `{"role": "deployer", "group": "/team-a"}`))
	mux.Handle("/v2/apps", respond(http.StatusOK,
		`{"apps": [{"id": "/team-a/wiki/db", "labels": {"muster.compose.project": "team-a"}}]}`))
	for name, want := range map[string]string{
		"team-a": "team-a is not deployed", "team-a/blog": "team-a/blog is not deployed", "blog": "no permission",
		"team-b/blog": "permission denied", "/blog": "permission denied", "team-a/": "invalid project name",
		"team-a/../blog": "invalid project name",
	} {
		if got := fmt.Sprint(execute("-p", name, "down")); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestProjectDoesNotOwnVolumesOfNestedProjects(t *testing.T) {
	for _, v := range []apitypes.Volume{{Owner: "/team/blog/db"}, {Owner: "/team/blog", Kind: apitypes.GroupVolume}} {
		if ownsVolume("team", v) || !ownsVolume("team/blog", v) {
			t.Errorf("%s does not belong to exactly team/blog", v.Owner)
		}
	}
}
