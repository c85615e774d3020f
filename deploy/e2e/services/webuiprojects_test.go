package services

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/isolate/isolatetest"
)

const (
	blogPath   = "/muster/v1/projects/team-a/blog"
	blogVolume = `{"containerPath": "/data", "mode": "RW", "persistent": {"size": 10}}`
)

func TestWebUIManagesProjects_Long(t *testing.T) {
	t.Parallel()
	isolatetest.NeedRoot(t)
	d := newUICluster(t, 1).AwaitLeader()
	d.AsAdmin("image", "push", e2e.ComposeImageWith(t, "team-a/box:1"))
	d.AsAdmin("image", "push", e2e.ComposeImageWith(t, "team-a/box:2", "/data"))
	d.RunService(`{"id": "/team-a/blog/unrelated", "cmd": "true", "instances": 0}`)
	addUser := func(name, role string) e2e.Caller {
		return d.As(d.As(d.Token).Must("user", "add", name, "--role", role, "--group", "/team-a"))
	}
	deployer := addUser("dora", "deployer")
	viewer := addUser("val", "viewer")

	// The first release starts no container, which saves time. Its job makes it a state that an undo can restore.
	submitRelease(deployer, "", blogJob("job", "backup"),
		blogService("db", 1, blogVolume, `"instances": 0`), blogService("web", 1, "", `"instances": 0`))
	o := &visitor{e2e.OpenBrowser(t, 1400, 900), t, d}
	o.visit("projects")
	o.signIn("", deployer.UserToken)
	o.click("team-a/blog")
	o.must(o.WaitForList(".title > span", "succeeded", "release 1"))
	o.must(o.WaitForList("td.main", "/team-a/blog/db", "/team-a/blog/web", "team-a.blog.backup"))

	o.cancelsRelease(deployer)
	o.followsUnfinishedRelease(viewer)
	o.forcesRollback(deployer)
}

func blogLabels(name string) string {
	return fmt.Sprintf(`"labels": {"muster.compose.project": "team-a/blog", "muster.compose.service": %q}`, name)
}

// blogService returns a unit of a submission.
func blogService(name string, tag int, volumes, fields string) string {
	return fmt.Sprintf(`{"kind": "service", "definition": {"id": "/team-a/blog/%s", %s, %s, "cpus": 0.1, "mem": 32,
		"cmd": "sleep 999", "shutdownDelaySeconds": 0, "taskKillGracePeriodSeconds": 0,
		"container": {"docker": {"image": "team-a/box:%d"}, "volumes": [%s]}}}`,
		name, blogLabels(name), fields, tag, volumes)
}

// blogJob returns a unit of a submission.
func blogJob(kind, name string) string {
	return fmt.Sprintf(`{"kind": %q, "definition": {"id": "team-a.blog.%s", %s,
		"run": {"cmd": ":", "cpus": 0.1, "mem": 32, "docker": {"image": "team-a/box:1"}}}}`,
		kind, name, blogLabels(name))
}

func submitRelease(as e2e.Caller, message string, units ...string) {
	as.T.Helper()
	body := fmt.Sprintf(`{"message": %q, "units": [%s]}`, message, strings.Join(units, ","))
	sendAs(as, http.MethodPut, blogPath, body)
}

// sendAs sends a request that must succeed.
func sendAs(as e2e.Caller, method, path, body string) {
	as.T.Helper()
	header := e2e.Headers("Authorization", "Bearer "+as.UserToken, "Content-Type", "application/json")
	status, _, text := e2e.Send(as.T, method, "http://"+as.API()+path, header, strings.NewReader(body))
	if status != http.StatusOK {
		as.T.Fatalf("%s %s: %d %s", method, path, status, text)
	}
}

func (o *visitor) cancelsRelease(deployer e2e.Caller) {
	readyIf := func(command string) string {
		return `"readinessChecks": [{"name": "a", "protocol": "COMMAND", "command": {"value": "` + command + `"}}]`
	}
	submitRelease(deployer, markup, blogJob("one-time", "migrate"),
		blogService("db", 2, blogVolume, readyIf("exit 0")), blogService("web", 2, "", readyIf("exit 1")))
	o.must(o.WaitForText("Release 2 is in progress", "team-a.blog.migrate · completed", markup))
	o.lacks("#injected")

	o.click("/team-a/blog/web", "Undo")
	o.must(o.WaitForText("These services are rolled back: /team-a/blog/web to version 1."))
	o.click("Cancel", "team-a/blog")

	o.must(o.WaitForText("/team-a/blog/db · 1 of 1 ready\n")) // from now on, an undo leaves it alone
	o.click("Cancel")
	o.must(o.WaitForText("Cancel release 2 of team-a/blog?"))
	o.click("Cancel the release")
	o.must(o.WaitForText("Release 2 was undone", "canceled by dora", "by dora · changed",
		"Not undone: migrate: it has run", "Not undone: db: the image team-a/box:2 of db has served"))
}

func (o *visitor) followsUnfinishedRelease(viewer e2e.Caller) {
	sendAs(viewer, http.MethodGet, "/muster/v1/problems?refresh=true", "")
	o.click("Sign out")
	o.signIn("", viewer.UserToken)
	o.click("Overview", "The release of project team-a/blog is unfinished")
	o.must(o.WaitForText("release 2 was undone, except for db", "the last to succeed was release 1", markup))
	o.lacks("main .actions, [role=alert], #injected")
	o.checkFitsPhone(map[string]string{"project/team-a/blog": "td"})
}

func (o *visitor) forcesRollback(deployer e2e.Caller) {
	o.click("Sign out")
	o.signIn("", deployer.UserToken)
	o.click("Show changes")
	o.must(o.WaitForText("Changes from release 1", `container.docker.image: "team-a/box:2"`))

	o.click("Roll back to 1")
	o.must(o.WaitForText("Roll team-a/blog back to release 1?", "An older image would start on a volume"))
	o.must(o.WaitForList("dialog ins", `container.docker.image: "team-a/box:1"`, "instances: 0"))
	o.must(o.WaitForElement("dialog form:invalid")) // it cannot be submitted yet
	o.must(o.Run(`document.querySelector("[name=force]").click()`, nil))
	o.click("Roll back now")
	o.must(o.WaitForList(".title > span", "succeeded", "release 3"))
	o.must(o.WaitForText("rollback to 1"))
}
