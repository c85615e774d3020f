package matrix

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

// volumeCopy is a row of `muster volume show`.
type volumeCopy struct {
	Name, State, Node string
	Time              time.Time
}

// awaitCopies waits until the data from shop1 has copies in a state, and returns those that match.
func (c *cell) awaitCopies(
	state, what string, timeout time.Duration, match func([]volumeCopy) []volumeCopy,
) []volumeCopy {
	c.Helper()
	var found []volumeCopy
	c.await(fmt.Sprintf("a %s copy %s", state, what), timeout, func() error {
		out, _, err := c.cluster.shell(c.Context(), "muster volume show -o json "+c.target())
		e2e.NoError(c, err)
		var all []volumeCopy
		e2e.NoError(c, json.Unmarshal([]byte(out), &all))
		others := func(v volumeCopy) bool { return v.State != state }
		if found = match(slices.DeleteFunc(slices.Clone(all), others)); len(found) == 0 {
			return fmt.Errorf("got the copies %v", all)
		}
		return nil
	})
	return found
}

// awaitCopiesOn waits for copies in a state on a node.
func (c *cell) awaitCopiesOn(state, node string) []volumeCopy {
	c.Helper()
	return c.awaitCopies(state, "on "+node, testbed.Timeout, func(all []volumeCopy) []volumeCopy {
		return slices.DeleteFunc(all, func(v volumeCopy) bool { return v.Node != node })
	})
}

// awaitStandby waits until all standby copies are newer than a time. It returns them, oldest first. A workload's
// volumes have a common writer, so their copies must be of one instant.
func (c *cell) awaitStandby(since time.Time) []volumeCopy {
	c.Helper()
	return c.awaitCopies("standby", "of the latest rows", commandTimeout, func(all []volumeCopy) []volumeCopy {
		slices.SortFunc(all, func(a, b volumeCopy) int { return a.Time.Compare(b.Time) })
		if len(all) == 0 || !all[0].Time.After(since) || all[0].Time.Before(all[len(all)-1].Time) {
			return nil
		}
		return all
	})
}

// expectInCopies downloads copies to the laptop, and checks that they have the writes. Only a server can read its
// own files, so it is restored from the download of one copy, which must have all its volumes.
func (c *cell) expectInCopies(copies []volumeCopy, writes []write) {
	c.Helper()
	var rows []string
	for _, v := range copies {
		archive := filepath.Join(c.TempDir(), "copy.tar.zst")
		c.run("muster volume backup " + v.Name + " " + archive)
		if c.server {
			c.run("muster volume restore " + c.target() + " " + archive)
			rows = c.read(c.clients[0])[0].rows
			break
		}
		rows = append(rows, c.readArchive(archive)...)
	}
	if lost := absent(writes, rows); len(lost) > 0 {
		c.Fatalf("the copies %v lack %d of %d rows, first %v", copies, len(lost), len(writes), lost[0])
	}
}

// attachCommand returns the command that `muster volume show` advises for using a copy.
func (c *cell) attachCommand(v volumeCopy) string {
	c.Helper()
	commands := printedCommands(c.run("muster volume show "+c.target()), "volume recover .*COPY")
	if len(commands) != 1 {
		c.Fatalf("got the commands %q, want one that attaches a copy", commands)
	}
	return strings.Replace(commands[0], "COPY", v.Name, 1)
}

// attachEach attaches copies whose instant is unknown. PostgreSQL must not start between two of them.
func (c *cell) attachEach(copies []volumeCopy) {
	c.Helper()
	flags := " --single-volume"
	if c.name == project {
		c.expectRejection(c.attachCommand(copies[0]), flags)
	}
	if c.name == postgres {
		const stop = "muster service scale /bank/db 0"
		c.expectRejection(c.attachCommand(copies[0]), stop)
		c.run(stop)
		flags = ""
	}
	for _, v := range copies {
		c.run(c.attachCommand(v) + flags)
	}
	if c.name == postgres {
		c.run("muster service scale /bank/db 1")
	}
}

// expectAttached checks that the application has the writes of the copies that were attached.
func (c *cell) expectAttached(writes []write) {
	c.Helper()
	var rows []string
	for _, s := range c.from(shop1) {
		rows = append(rows, c.read(s)[0].rows...)
	}
	if lost := absent(writes, rows); len(lost) > 0 {
		c.Fatalf("the attached copies lack %d of %d rows, first %v", len(lost), len(writes), lost[0])
	}
}

// readArchive extracts a backup, and returns the rows of all its databases and text files.
func (c *cell) readArchive(archive string) (rows []string) {
	file, err := os.Open(archive)
	e2e.NoError(c, err)
	defer file.Close()
	content, err := zstd.NewReader(file)
	e2e.NoError(c, err)
	defer content.Close()
	dir := c.TempDir()
	extract := exec.Command("tar", "-xC", dir)
	extract.Stdin = content
	_, err = testbed.Output(c.Context(), nil, extract)
	e2e.NoError(c, err)
	e2e.NoError(c, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() || strings.HasSuffix(path, "-journal") {
			return err
		}
		read := exec.Command("sh", "testdata/app.sh")
		read.Env = append(os.Environ(), "REQUEST=get "+path)
		out, err := testbed.Output(c.Context(), nil, read)
		rows = append(rows, strings.Fields(string(out))...)
		return err
	}))
	return rows
}
