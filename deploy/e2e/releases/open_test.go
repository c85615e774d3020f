package releases

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/release/fixture"
	"muster/node/client"
	"muster/offers/mesos"
)

func TestFixtureOpens_Long(t *testing.T) {
	forFixtures(t, allFixtures(t), func(t *testing.T, name string) {
		c := unpack(t, name)
		c.startDaemons()
		if *update {
			c.writeListing()
		}
		c.expectContent(everything)
		c.expectClusterToWork()
	})
}

// expectClusterToWork uses what the listing cannot show. It changes the cluster. Each check applies to the fixtures
// whose release had the feature.
func (c *cluster) expectClusterToWork() {
	c.t.Helper()
	c.expectContextsToWork()
	if c.hasService("/shop/archive") {
		c.run("service", "scale", "/shop/archive", "1")
		c.expectFile("/shop/archive", "data/rows", "written by task 1 of archive.shop")
		c.run("job", "start", "shop.extract", "--wait")
	}
	if c.hasService("/shop/web") {
		c.expectPortsToServe()
		c.expectBackupsToRestore()
		c.expectRetainedCopyToRecover()
		c.expectProjectsToKeepTheirData()
	}
	if c.hasService("/tool") {
		c.expectGroupToGainNothingFromItsImage()
	}
	if c.reportedView("volumes on nodes") != nil {
		c.expectTrashToUndelete()
	}
	if c.reportedView("webhooks") != nil {
		c.run("cluster", "webhook", "test", "ops") // fails without the password in its URL
	}
	c.expectFrameworkToFindItsVolume() // last, because the framework holds its offers
}

// expectFile waits until a file in a service's only instance has one line with the given text.
func (c *cluster) expectFile(service, file, want string) {
	c.t.Helper()
	c.awaitOutput(want+"\n", "service", "exec", service, "--", "cat", file)
}

func (c *cluster) expectContextsToWork() {
	c.t.Helper()
	for context, login := range object(c.reportedView("logins")) {
		var caller struct{ Name string }
		e2e.ParseJSON(c.t, []byte(c.run("user", "whoami", "--context", context, "-o", "json")), &caller)
		if want := object(login)["name"]; caller.Name != want {
			c.t.Errorf("the context %s belongs to %q, want %q", context, caller.Name, want)
		}
	}
}

// expectFrameworkToFindItsVolume subscribes with the stored framework's ID, and reads the volume in a new task.
func (c *cluster) expectFrameworkToFindItsVolume() {
	c.t.Helper()
	logins, err := c.Logins()
	e2e.NoError(c.t, err)
	voter := *c.Machines[0]
	voter.Token = logins["admin"].Token
	f := e2e.Subscribe(c.t, &e2e.Node{Machine: &voter, T: c.t}, client.Protobuf, func(info *mesos.FrameworkInfo) {
		for id, stored := range object(object(c.reportedView("frameworks"))["current"]) {
			if object(stored)["name"] == fixture.FrameworkName {
				info.Id = &mesos.FrameworkID{Value: &id}
			}
		}
		info.Name = new(fixture.FrameworkName)
		info.Roles = []string{fixture.FrameworkName}
		info.Checkpoint = new(true)
	})

	offer := f.TakeOfferWith(fixture.Worker, 0.5)
	task := e2e.ShellTask(offer, "reader", `grep -x 'written by the framework' data/rows`)
	task.Resources = slices.DeleteFunc(offer.Resources, func(r *mesos.Resource) bool {
		return r.GetRole() != fixture.FrameworkName
	})
	f.ApplyOperations(offer, client.Launch(task))
	e2e.Await(c.t, "the task to find the data", func() bool {
		return f.Status("reader").GetState() == mesos.TaskState_TASK_FINISHED
	})
}

// expectPortsToServe requests the page in a group volume from another machine.
func (c *cluster) expectPortsToServe() {
	c.t.Helper()
	other := c.Machines[len(c.Machines)-1]
	for _, url := range []string{"http://198.18.0.1:8080", "http://198.18.0.1"} {
		body, err := e2e.Retry(c.t, url, func() (string, error) {
			return e2e.GetBody(other.Dial, url, "shop.example.org")
		})
		if want := "written by task 1 of web.shop\n"; body != want {
			c.t.Errorf("GET %s: got %q, %v, want %q", url, body, err, want)
		}
	}
}

// expectGroupToGainNothingFromItsImage uses /tool, which gives an image of the group /team a host path.
func (c *cluster) expectGroupToGainNothingFromItsImage() {
	c.t.Helper()
	archive, err := os.ReadFile(e2e.ComposeImage(c.t))
	e2e.NoError(c.t, err)
	c.reject("push another tag",
		"image", "push", c.writeShared("tool.tar", string(archive)), "--name", "team/tool:1", "--context", "bob")
	c.reject("push it under another name", "service", "run", c.writeShared("tool.yaml",
		`{id: /tool, instances: 0, container: {docker: {image: "team/tool:1", privileged: true}}}`))
	c.run("service", "scale", "/tool", "0")
	e2e.Await(c.t, "the status to name /tool", func() bool {
		out, _ := c.CLI(c.t.Context(), "status") // fails while there are problems
		return strings.Contains(out, "Service /tool gives a group's image more access")
	})
}

// deployStateful creates a service like those of the fixtures, with one persistent volume.
func (c *cluster) deployStateful(id string) {
	c.t.Helper()
	c.run("service", "run", c.writeShared("service.yaml", fmt.Sprintf(`{id: %s, cmd: exec sleep 9999, cpus: 0.1, mem: 32,
		portDefinitions: [], container: {volumes: [{containerPath: data, mode: RW, persistent: {size: 16}}]}}`, id)))
}

func (c *cluster) expectTrashToUndelete() {
	c.t.Helper()
	c.run("volume", "undelete", "/shop/deleted")
	c.deployStateful("/shop/deleted")
	c.expectFile("/shop/deleted", "data/rows", "written by task 1 of deleted.shop")
}

// expectRetainedCopyToRecover returns to the volume that a move has left on the worker.
func (c *cluster) expectRetainedCopyToRecover() {
	c.t.Helper()
	for id, volume := range object(c.reportedView("volumes")) {
		if strings.HasPrefix(id, "shop_moved.") && object(volume)["host"] == fixture.Worker {
			c.run("volume", "recover", id)
		}
	}
	c.awaitOutput("data/rows:written by task 1 of moved.shop\n",
		"service", "exec", "/shop/moved", "--", "sh", "-c", "grep -H . data/*")
}
