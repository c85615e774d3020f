package releases

import (
	"context"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"muster/deploy/e2e"
	"muster/deploy/release/fixture"
	"muster/deploy/testbed"
	"muster/isolate/isolatetest"
)

var update = flag.Bool("update", false, "rewrite the listings of the fixtures")

func allFixtures(t *testing.T) (names []string) {
	archives, err := filepath.Glob(fixturePath("*" + fixture.Suffix))
	if err != nil || len(archives) == 0 {
		t.Fatalf("found no fixtures: %v", err)
	}
	for _, archive := range archives {
		names = append(names, strings.TrimSuffix(filepath.Base(archive), fixture.Suffix))
	}
	return names
}

// forFixtures runs a parallel subtest for each of the named fixtures.
func forFixtures(t *testing.T, names []string, test func(t *testing.T, name string)) {
	t.Parallel()
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, name)
		})
	}
}

func fixturePath(file string) string { return e2e.SourcePath(filepath.Join(fixture.Dir, file)) }

// cluster is an unpacked fixture.
type cluster struct {
	fixture.Cluster
	t        *testing.T
	name     string
	reported fixture.Report // by the release that wrote it
}

// unpack boots the named machines of a fixture, or all that it has. It starts no daemon.
func unpack(t *testing.T, name string, machines ...string) *cluster {
	t.Helper()
	isolatetest.NeedRoot(t)
	c, dir := &cluster{t: t, name: name}, t.TempDir()
	files := filepath.Join(dir, "files")
	e2e.NoError(t, os.Mkdir(files, 0o755))
	e2e.NoError(t, fixture.Unpack(t.Context(), fixturePath(name+fixture.Suffix), files))
	if len(machines) == 0 {
		entries, err := os.ReadDir(files)
		e2e.NoError(t, err)
		for _, entry := range entries {
			if entry.Name() != "shared" {
				machines = append(machines, entry.Name())
			}
		}
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.Logs())
		}
		e2e.NoError(t, c.Close())
	})
	err := c.Boot(dir, e2e.MustExist(t, e2e.Binary), machines...)
	e2e.NoError(t, err)
	c.reported, err = c.StoredReport()
	e2e.NoError(t, err)
	return c
}

func (c *cluster) startDaemons() {
	c.t.Helper()
	for _, m := range c.Machines {
		e2e.NoError(c.t, m.Start())
	}
}

// run runs a command with the fixture's contexts. It must succeed.
func (c *cluster) run(args ...string) string {
	c.t.Helper()
	out, err := c.CLI(c.t.Context(), args...)
	if err != nil {
		c.t.Fatalf("muster %s: %v", strings.Join(args, " "), err)
	}
	return out
}

// retry repeats a command until it succeeds.
func (c *cluster) retry(args ...string) string {
	c.t.Helper()
	out, err := e2e.Retry(c.t, "muster "+strings.Join(args, " "), func() (string, error) {
		return c.CLI(c.t.Context(), args...)
	})
	e2e.NoError(c.t, err)
	return out
}

// reject runs a command that must fail with the given text.
func (c *cluster) reject(want string, args ...string) {
	c.t.Helper()
	if out, err := c.CLI(c.t.Context(), args...); err == nil || !strings.Contains(err.Error(), want) {
		c.t.Fatalf("muster %s: got %q, %v, want an error with %q", strings.Join(args, " "), out, err, want)
	}
}

// awaitOutput repeats a command until it succeeds with the given output.
func (c *cluster) awaitOutput(want string, args ...string) {
	c.t.Helper()
	var got string
	var err error
	if testbed.Await(c.t.Context(), want, func() bool {
		got, err = c.CLI(c.t.Context(), args...)
		return err == nil && got == want
	}) != nil {
		c.t.Fatalf("muster %s: got %q, %v, want %q", strings.Join(args, " "), got, err, want)
	}
}

// hasFile reports whether the fixture's release could write a shared file.
func (c *cluster) hasFile(name string) bool {
	_, err := os.Stat(c.SharedPath(name))
	return err == nil
}

// reportedView returns the view of a section that the fixture's release has reported, or nil.
func (c *cluster) reportedView(section string) any {
	responses, ok := c.reported.Sections[section]
	if !ok {
		return nil
	}
	return views[section].of(responses, c.reported.Time)
}

func (c *cluster) hasService(id string) bool { return object(c.reportedView("services"))[id] != nil }

func (c *cluster) hasExpired(s fixture.Section) bool {
	lifetime := views[s.Name].lifetime
	return lifetime > 0 && time.Since(c.reported.Time) > lifetime
}

func (c *cluster) readListing() map[string]string {
	c.t.Helper()
	text, err := os.ReadFile(fixturePath(c.name + ".yaml"))
	e2e.NoError(c.t, err)
	return parseListing(string(text))
}

// readSection returns the current view of a section, and the unintended changes to what was reported.
func (c *cluster) readSection(ctx context.Context, s fixture.Section) (content any, changes []string, err error) {
	responses, err := c.Read(ctx, s)
	if err != nil {
		return nil, nil, err
	}
	content = views[s.Name].of(responses, c.reported.Time)
	if reported := c.reportedView(s.Name); reported != nil {
		changes = changedValues(c.name+" > "+s.Name, reported, content)
		if s.Name == "ports" {
			changes = append(changes, openedPorts(reported, content)...)
		}
	}
	return content, slices.DeleteFunc(changes, isIntended), nil
}

func openedPorts(reported, current any) (changes []string) {
	for machine, ports := range object(current) {
		for port := range object(ports) {
			if object(object(reported)[machine])[port] == nil {
				changes = append(changes, machine+" has opened the port "+port)
			}
		}
	}
	return changes
}

// expectContent waits until each selected section equals the listing, and agrees with the report of the old release.
func (c *cluster) expectContent(selects func(view) bool) {
	c.t.Helper()
	c.expectListing(c.readListing(), selects)
}

func (c *cluster) expectListing(listing map[string]string, selects func(view) bool) {
	c.t.Helper()
	c.awaitSections(selects, func(name, text string) string {
		if text == listing[name] {
			return ""
		}
		return "it differs from the listing (-want +got):\n" + cmp.Diff(listing[name], text)
	})
}

// writeListing waits until the content agrees with the report of the old release, and saves it.
func (c *cluster) writeListing() {
	c.t.Helper()
	listing := map[string]string{}
	if _, err := os.Stat(fixturePath(c.name + ".yaml")); err == nil {
		listing = c.readListing() // keeps the expired sections
	}
	c.awaitSections(everything, func(name, text string) string {
		listing[name] = text
		return ""
	})
	text := listingHeader
	for _, s := range fixture.Sections {
		if listing[s.Name] != "" {
			text += "\n" + listing[s.Name]
		}
	}
	e2e.NoError(c.t, os.WriteFile(fixturePath(c.name+".yaml"), []byte(text), 0o644))
}

func everything(view) bool { return true }

// awaitSections reads each section until it has no unintended changes, and check returns no complaint.
func (c *cluster) awaitSections(selects func(view) bool, check func(name, text string) (complaint string)) {
	c.t.Helper()
	timeout := e2e.Timeout
	for _, s := range fixture.Sections {
		if !selects(views[s.Name]) || c.hasExpired(s) {
			continue
		}
		var complaint string
		if testbed.AwaitFor(c.t.Context(), timeout, s.Name, func() bool {
			content, changes, err := c.readSection(c.t.Context(), s)
			if err != nil {
				complaint = err.Error()
			} else if complaint = strings.Join(changes, "\n"); complaint == "" {
				complaint = check(s.Name, formatSection(s.Name, content))
			}
			return complaint == ""
		}) != nil {
			c.t.Errorf("section %q: %s", s.Name, complaint)
			timeout = 0 // the other sections have had the same time
		}
	}
	if c.t.Failed() {
		c.t.FailNow()
	}
}

// writeShared writes a file that all machines see, and returns its path there.
func (c *cluster) writeShared(name, text string) string {
	c.t.Helper()
	e2e.NoError(c.t, os.WriteFile(c.SharedPath(name), []byte(text), 0o644))
	return fixture.Shared + "/" + name
}
