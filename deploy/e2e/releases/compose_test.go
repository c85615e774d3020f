package releases

import (
	"fmt"
	"slices"
	"strings"

	"muster/deploy/release/fixture"
)

const (
	blogFile = fixture.Shared + "/projects/blog/compose.yaml"
	wikiFile = fixture.Shared + "/projects/wiki/compose.yaml"
)

// outdatedProjects has the fixtures whose projects have an earlier translation.
var outdatedProjects = []string{"0.3.0", "0.4.0", "0.4.0-adopted", "0.5.0"}

// expectProjectsToKeepTheirData runs the projects' unchanged files.
func (c *cluster) expectProjectsToKeepTheirData() {
	c.t.Helper()
	if got := strings.Join(strings.Fields(c.run("compose", "ls", "--quiet")), " "); got != "blog wiki" {
		c.t.Errorf("got the projects %q, want blog and wiki", got)
	}

	c.expectBlogName(slices.Contains(outdatedProjects, c.name) && c.name != "0.5.0")

	// A file outside the volumes shows whether the container has been replaced.
	c.run("service", "exec", "/blog/db", "--", "sh", "-c", "echo kept >/tmp/marker")
	if slices.Contains(outdatedProjects, c.name) {
		c.reject("--force-recreate", "compose", "-f", blogFile, "up", "--detach")
	} else {
		c.run("compose", "-f", blogFile, "up", "--detach")
	}
	c.expectFile("/blog/db", "/tmp/marker", "kept")
	c.expectFile("/blog/web", "/shared/seed", "seeded")

	c.run("compose", "-f", blogFile, "up", "--detach", "--force-recreate")
	c.awaitOutput(strings.Repeat("written by task 1 of db.blog\n", 4), "service", "exec", "/blog/db", "--",
		"sh", "-c", "[ ! -e /tmp/marker ] && cat /own/rows /anonymous/rows /bind/rows /shared/rows")
	c.expectFile("/blog/web", "/shared/rows", "written by task 1 of db.blog")
	c.expectBlogName(false)
	c.awaitOutput("no changes\n", "compose", "-f", blogFile, "up", "--dry-run")

	recreateWiki := []string{"compose", "-f", wikiFile, "up", "--detach", "--force-recreate"}
	if c.name == "0.3.0" { // it has given the image's VOLUME no volume, so its files would be lost
		c.reject("/image", recreateWiki...)
	} else {
		c.run(recreateWiki...)
	}
	c.expectFile("/wiki/db", "/own/rows", "written by task 1 of db.wiki")
}

// expectBlogName waits until a short name resolves to the service's virtual IP, or else to another address.
func (c *cluster) expectBlogName(usesVIP bool) {
	c.t.Helper()
	const script = `resolve() { busybox ping -c1 -W1 $1 2>&1 | busybox sed -n 's/^PING.*(\(.*\)):.*/\1/p'; }
		short=$(resolve db) virtual=$(resolve db.blog.muster)
		[ -n "$short" ] && [ -n "$virtual" ] || exit 1
		[ $short = $virtual ] && echo true || echo false`
	c.awaitOutput(fmt.Sprintln(usesVIP), "service", "exec", "/blog/web", "--", "sh", "-c", script)
}
