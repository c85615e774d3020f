package acl

import (
	"testing"

	"muster/offers/mesos"
)

func TestRolesReplaceRules(t *testing.T) {
	strict, err := Parse([]byte(`{"permissive":false,"run_tasks":[
		{"principals":{"values":["file","viewer"]},"users":{"type":"ANY"}}]}`))
	if err != nil {
		t.Fatal(err)
	}
	grants := Grants{
		"admin": {Role: Admin}, "deployer": {Role: Deployer}, "viewer": {Role: Viewer},
		"shop": {Role: Deployer, Group: "/shop"}, "removed": {},
	}
	for _, file := range []*Rules{nil, strict} {
		r := file.WithUsers(grants)
		for do := range actions {
			if !r.Allows("admin", do, "x") || !r.Allows(Root, do, "x") || r.Allows("removed", do, "x") {
				t.Errorf("%s: want it allowed to admins and denied to removed users", do)
			}
			if viewerActions[do] == 0 && (r.Allows("viewer", do, "viewer") || r.Allows("", do, "x")) {
				t.Errorf("%s: allowed to a viewer or an anonymous client", do)
			}
			if r.AllowsAll("shop", do) {
				t.Errorf("%s: unlimited for a user in a group", do)
			}
			if r.Allows("file", do, "x") != file.Allows("file", do, "x") {
				t.Errorf("%s: the users change the rights of a principal from the credentials file", do)
			}
		}
		if !r.Allows("deployer", teardownFrameworks, "deployer") ||
			r.Allows("deployer", teardownFrameworks, BuiltInPrincipal) {
			t.Error("want a deployer to tear down only its own frameworks")
		}
		if r.Allows("shop", reserveResources, "*") || r.Allows("deployer", ManageCluster, "") {
			t.Error("a deployer has too many rights")
		}
	}
}

func TestRemovedUsersAreIgnoredAfterTheLastUser(t *testing.T) {
	gs := Grants{}.With(map[string][]byte{"a": []byte(`{"role":"admin"}`), "b": []byte(`{}`)})
	if _, found := gs.Grant("b"); !found {
		t.Error("the removed user is unknown while another user exists")
	}
	if gs = gs.With(map[string][]byte{"a": nil}); !(*Rules)(nil).WithUsers(gs).Allows("b", RunTasks, "root") {
		t.Error("the removed user's name is still denied")
	}
}

func TestGroupCoversOnlyItsOwnTasks(t *testing.T) {
	g := Grant{Role: Deployer, Group: "/shop"}
	for _, tc := range []struct {
		principal, framework, task string
		want                       bool
	}{
		{BuiltInPrincipal, "marathon", "shop_web.instance-1._app.1", true},
		{BuiltInPrincipal, "marathon", "shop_eu_web.instance-1", true},
		{BuiltInPrincipal, "marathon", "shop.instance-1._app.1", false},
		{BuiltInPrincipal, "marathon", "shopping_web.instance-1._app.1", false},
		{BuiltInPrincipal, "marathon", "shop.x_web.instance-1._app.1", false},
		{BuiltInPrincipal, "metronome", "shop.backup_2026.abc", true},
		{BuiltInPrincipal, "metronome", "shop_2026.abc", false},
		{BuiltInPrincipal, "metronome", "shop-x.backup_2026.abc", false},
		{"other", "marathon", "shop_web.instance-1._app.1", false},
	} {
		f := &mesos.FrameworkInfo{Principal: &tc.principal, Name: &tc.framework}
		if got := g.CoversTask(f, tc.task); got != tc.want {
			t.Errorf("%+v: got %v", tc, got)
		}
	}
}

func TestLaunchesByUsersDoNotFallBackToRunTasks(t *testing.T) {
	r := (*Rules)(nil).WithUsers(Grants{
		"admin": {Role: Admin}, "deployer": {Role: Deployer}, "shop": {Role: Deployer, Group: "/shop"},
	})
	for do, allowed := range map[Action]map[string]bool{
		LaunchStandalone: {"admin": true},
		LaunchNestedAs:   {"admin": true, "deployer": true},
		LaunchSessionAs:  {"admin": true, "deployer": true, "shop": true},
	} {
		for _, user := range []string{"admin", "deployer", "shop", ""} {
			if err := r.AuthorizeLaunch(user, do, "root"); (err == nil) != allowed[user] {
				t.Errorf("%s as %q: got %v, want allowed = %t", do, user, err, allowed[user])
			}
		}
	}
}
