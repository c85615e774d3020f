package compose

import (
	"fmt"
	"net/http"
	"os"
	"path"
	"strings"
	"testing"

	"muster/node/apitypes"
	"muster/node/client"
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

func TestUserOfOneProjectSelectsItByItsUsualName(t *testing.T) {
	for _, c := range []struct{ name, deployed, want string }{
		{"prod", "", "shop/prod"},
		{"prod", "/shop/prod/web", "shop/prod"},
		{"prod", "/shop/prod/prod/web", "shop/prod/prod"},
		{"blog", "", "shop/prod/blog"},
		{"staging", "/shop/prod/web", ""},
		{"shop/staging", "", ""},
		{"shop/prod/staging", "/shop/prod/web", "shop/prod/staging"},
	} {
		mux := fakeCluster(t)
		mux.Handle(users.WhoamiPath, respond(http.StatusOK, `{"role": "deployer", "group": "/shop/prod"}`))
		mux.Handle("/v2/apps", respond(http.StatusOK, `{"apps": [{"id": "`+c.deployed+`"}]}`))
		nodes, err := client.New(client.Config{Address: os.Getenv("MUSTER_API")})
		if err != nil {
			t.Fatal(err)
		}
		files := projectFiles{name: c.name}
		got, err := files.qualify(t.Context(), nodes, path.Base(c.name))
		if got != c.want || (err == nil) != (c.want != "") {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
}
