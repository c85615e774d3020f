package acl

import (
	"strings"
	"testing"
)

func TestParseRejectsUnenforceableACLs(t *testing.T) {
	for text, want := range map[string]string{
		`[]`:                  "ACLs",
		`{"permissive":"no"}`: "permissive",
		`{"run_task":[]}`:     "run_task: unknown ACL name",
		`{"get_endpoints":[{"principals":{"type":"ANY"},"paths":{"values":["/state"]}}]}`: `get_endpoints[0]: paths: "/state" is not an authorizable path`,
		`{"register_agents":[{"principals":{"type":"ANY"},"agents":{"type":"NONE"}}]}`:    "register_agents[0]: agents: agents register as cluster members",
		`{"run_tasks":{}}`: "run_tasks",
		`{"run_tasks":[{"principals":{"type":"ANY"}}]}`:                                            "run_tasks[0]: expecting 'principals' and 'users'",
		`{"run_tasks":[{"principals":{"type":"ANY"},"roles":{"type":"ANY"}}]}`:                     "run_tasks[0]",
		`{"run_tasks":[{"principals":{"type":"ANY"},"users":{}}]}`:                                 "run_tasks[0]",
		`{"run_tasks":[{"principals":{"type":"ALL"},"users":{"type":"ANY"}}]}`:                     "run_tasks[0]",
		`{"run_tasks":[{"principals":{"values":["a"]},"users":{"type":"ANY"},"x":{"values":[]}}]}`: "run_tasks[0]",
	} {
		if _, err := Parse([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}

// As in Mesos, the first matching rule decides, and an anonymous client matches only ANY and NONE.
func TestFirstMatchingACLDecides(t *testing.T) {
	a, err := Parse([]byte(`{"run_tasks":[
		{"principals":{"values":["ann"]},"users":{"values":["root","ann"]}},
		{"principals":{"type":"NONE"},"users":{"values":["nobody"]}},
		{"principals":{"type":"ANY"},"users":{"type":"NONE"}}]}`))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		principal, user string
		want            bool
	}{{"ann", "root", true}, {"ann", "bob", false}, {"bob", "root", false}, {"", "root", false}, {"bob", "nobody", false}} {
		if got := a.Allows(c.principal, RunTasks, c.user); got != c.want {
			t.Errorf("%+v: %t", c, got)
		}
	}
	if !a.Allows("bob", drainAgents, "") || !(*Rules)(nil).Allows("bob", RunTasks, "root") {
		t.Error("actions without an ACL must be allowed if and only if the ACLs are permissive")
	}
}

// The test parses Mesos's own ACL template, which uses the deprecated name get_weights. It then parses a rule for every
// action.
func TestParseAcceptsAllMesosACLs(t *testing.T) {
	const template = `{"permissive": false,
		"register_frameworks": [{"principals": {"type": "ANY"}, "roles": {"type": "ANY"}}], "run_tasks": [{"principals": {"type": "ANY"}, "users": {"type": "ANY"}}],
		"teardown_frameworks": [{"principals": {"type": "ANY"}, "framework_principals": {"type": "ANY"}}],
		"reserve_resources": [{"principals": {"type": "ANY"}, "roles": {"type": "ANY"}}], "unreserve_resources": [{"principals": {"type": "ANY"}, "reserver_principals": {"type": "ANY"}}],
		"create_volumes": [{"principals": {"type": "ANY"}, "roles": {"type": "ANY"}}], "destroy_volumes": [{"principals": {"type": "ANY"}, "creator_principals": {"type": "ANY"}}],
		"get_weights": [{"principals": {"type": "ANY"}, "roles": {"type": "ANY"}}], "update_weights": [{"principals": {"type": "ANY"}, "roles": {"type": "ANY"}}],
		"get_endpoints": [{"principals": {"type": "ANY"}, "paths": {"type": "ANY"}}],
		"get_quotas": [{"principals": {"type": "ANY"}, "roles": {"type": "ANY"}}], "update_quotas": [{"principals": {"type": "ANY"}, "roles": {"type": "ANY"}}],
		"view_frameworks": [{"principals": {"type": "ANY"}, "users": {"type": "ANY"}}], "view_tasks": [{"principals": {"type": "ANY"}, "users": {"type": "ANY"}}],
		"view_executors": [{"principals": {"type": "ANY"}, "users": {"type": "ANY"}}], "access_sandboxes": [{"principals": {"type": "ANY"}, "users": {"type": "ANY"}}],
		"access_mesos_logs": [{"principals": {"type": "ANY"}, "logs": {"type": "ANY"}}],
		"create_block_disks": [{"principals": {"type": "ANY"}, "roles": {"type": "ANY"}}], "destroy_block_disks": [{"principals": {"type": "ANY"}, "roles": {"type": "ANY"}}],
		"create_mount_disks": [{"principals": {"type": "ANY"}, "roles": {"type": "ANY"}}], "destroy_mount_disks": [{"principals": {"type": "ANY"}, "roles": {"type": "ANY"}}],
		"destroy_raw_disks": [{"principals": {"type": "ANY"}, "roles": {"type": "ANY"}}]}`
	r, err := Parse([]byte(template))
	if err != nil || !r.AllowsAll("bob", ViewRoles) || r.Allows("bob", drainAgents, "") {
		t.Errorf("%+v, %v", r, err)
	}
	for do, kind := range actions {
		if _, err := Parse([]byte(`{"` + string(do) + `":[{"principals":{"values":["ann"]},"` + kind.objects + `":{"type":"ANY"}}]}`)); err != nil {
			t.Error(err)
		}
	}
	if len(actions) != 54+1 { // Mesos's actions plus manage_cluster
		t.Errorf("%d kinds", len(actions))
	}
}

// ACLs written for muster's first release must keep their meaning.
func TestFirstReleaseRulesStillAllowReads(t *testing.T) {
	const old = `"permissive": false, "manage_cluster": [{"principals": {"values": ["ops"]}, "nodes": {"type": "ANY"}}]`
	for text, reads := range map[string]bool{`{` + old + `}`: true, `{` + old + `, "view_tasks": [{"principals": {"values": ["ops"]}, "users": {"type": "ANY"}}]}`: false} {
		r, err := Parse([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if r.Allows("bob", ViewTasks, "root") != reads || r.AllowsAll("bob", ViewFrameworks) != reads || r.Allows("bob", ViewRoles, "x") || r.Allows("bob", drainAgents, "") {
			t.Errorf("%s: bob has unexpected permissions, want read access = %t and nothing else", text, reads)
		}
		if r.AuthorizeLaunch("bob", LaunchStandalone, "root") == nil {
			t.Errorf("%s: a principal that may not run tasks was allowed to launch a container", text)
		}
	}
}

func TestContainerLaunchFallsBackToRunTasksACL(t *testing.T) {
	const tasks = `"run_tasks":[{"principals":{"values":["ann"]},"users":{"values":["nobody"]}},{"principals":{"values":["ann"]},"users":{"type":"NONE"}}]`
	for text, want := range map[string]bool{
		`{` + tasks + `}`: false,
		`{` + tasks + `,"launch_standalone_containers":[{"principals":{"values":["ann"]},"users":{"values":["root"]}}]}`: true,
	} {
		r, err := Parse([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if err := r.AuthorizeLaunch("ann", LaunchStandalone, ""); (err == nil) != want {
			t.Errorf("%s: AuthorizeLaunch as root returned %v, want allowed = %t", text, err, want)
		}
		if err := r.AuthorizeLaunch("ann", LaunchStandalone, "1000"); err == nil {
			t.Errorf("%s: launching as a numeric user ID was allowed, want it denied", text)
		}
	}
}

func TestDenialNamesPrincipalActionAndACL(t *testing.T) {
	r, err := Parse([]byte(`{"permissive":false,"run_tasks":[{"principals":{"type":"ANY"},"users":{"values":["web"]}}]}`))
	if err != nil {
		t.Fatal(err)
	}
	if err := r.AuthorizeChange("ann", "scale service /a", "web:staff"); err != nil {
		t.Errorf("an allowed change was denied: %v", err)
	}
	for want, err := range map[string]error{
		"scale service /a (ACL run_tasks, user 'root')": r.AuthorizeChange("ann", "scale service /a", "0"),
		"drain agents (ACL drain_agents)":               r.Authorize("ann", drainAgents),
		"use role 'db' (ACL register_frameworks)":       r.Authorize("ann", RegisterFrameworks, "db"),
	} {
		if want = "Principal 'ann' is not authorized to " + want; err == nil || err.Error() != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
