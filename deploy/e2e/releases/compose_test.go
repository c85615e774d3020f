package releases

import (
	"strings"

	"muster/deploy/release/fixture"
)

const (
	blogFile = fixture.Shared + "/projects/blog/compose.yaml"
	wikiFile = fixture.Shared + "/projects/wiki/compose.yaml"
)

// expectProjectsToKeepTheirData replaces the containers of a project with those of the current translation.
func (c *cluster) expectProjectsToKeepTheirData() {
	c.t.Helper()
	if got := strings.Join(strings.Fields(c.run("compose", "ls", "--quiet")), " "); got != "blog wiki" {
		c.t.Errorf("got the projects %q, want blog and wiki", got)
	}
	c.run("compose", "-f", blogFile, "up", "--detach", "--force-recreate")
	c.expectBlogData()
}

func (c *cluster) expectBlogData() {
	c.t.Helper()
	c.awaitOutput(strings.Repeat("written by task 1 of db.blog\n", 4),
		"service", "exec", "/blog/db", "--", "cat", "/own/rows", "/anonymous/rows", "/bind/rows", "/shared/rows")
	c.expectFile("/blog/web", "/shared/rows", "written by task 1 of db.blog")
}
