package matrix

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"muster/deploy/e2e"
)

// The operations in this file are planned, so they must lose no acknowledged write.

// reachable returns the clients, without those whose node is dead.
func (c *cell) reachable() []*stream {
	return slices.DeleteFunc(slices.Clone(c.clients), func(s *stream) bool { return c.cluster.isDead(s.home) })
}

func update(c *cell) {
	c.definition.Version = "2"
	want := c.definition.Version
	if c.name == replicas && c.cluster.isDead(shop2) {
		c.exception, want = "waits", "1" // minimumHealthCapacity keeps the two remaining replicas running
		c.run("muster service run --wait=false " + c.writeDefinition())
		c.whileWriting(func() { e2e.NoError(c, c.cluster.awaitUnreachable()) })
	} else {
		c.whileWriting(c.deploy)
	}
	c.verify(c.reachable())
	for _, s := range c.reachable() {
		e2e.NoError(c, c.checkVersion(s, want))
	}
}

func (c *cell) checkVersion(s *stream, want string) error {
	for _, r := range c.read(s) {
		if r.version != want {
			return fmt.Errorf("%s is served by version %s, want %s", s.name, r.version, want)
		}
	}
	return nil
}

func grow(c *cell) {
	c.definition.Size *= 4
	c.whileWriting(c.deploy)
	c.verify(c.clients)
	var sizes []string
	for line := range strings.Lines(c.run("muster service volumes")) {
		if size := listedSize.FindStringSubmatch(line); size != nil && strings.Contains(line, "/"+c.group) {
			sizes = append(sizes, size[1])
		}
	}
	want := []string{fmt.Sprint(c.definition.Size)}
	if c.name == global || c.name == job {
		c.exception, want = "no size", nil // a group volume can fill its disk
	}
	if !slices.Equal(slices.Compact(sizes), want) {
		c.Errorf("got volumes of %v MiB, want %v", sizes, want)
	}
}

var listedSize = regexp.MustCompile(`\(([1-9]\d*) MiB\)`)

func drain(c *cell) {
	c.whileWriting(c.drainShop1)
	served := c.reachable()
	if c.name == global {
		c.exception = "stays"
		till := c.from(shop1)[0]
		if err := till.put(c.Context(), c.cluster); err == nil {
			c.Error("the drained shop has accepted a write")
		}
		served = slices.DeleteFunc(served, func(s *stream) bool { return s == till })
	}
	c.verify(served)
	c.runTogether("muster node reactivate " + shop1)
	c.verify(c.reachable())
}

// drainShop1 drains the node once for all cells. If the error names a Compose project, only that one fails. It is
// deleted, and the others try again.
func (c *cell) drainShop1() {
	const command = "muster node drain " + shop1 + " --move-volumes --wait"
	var err error
	for range kinds {
		err = c.steps.do(func() error { return c.cluster.runAll(command) })
		_, reason, _ := strings.Cut(fmt.Sprint(err), "was not drained")
		if c.compose && strings.Contains(reason, c.group) {
			c.Error(err)
			c.run("muster compose -f " + c.writeDefinition() + " down --all-volumes")
			c.FailNow()
		}
		if reason == "" {
			break
		}
	}
	e2e.NoError(c, err)
}

func move(c *cell) {
	if c.name == global {
		c.exception = "rejected"
		c.expectRejection(fmt.Sprintf("muster service move %s --index 0 --to %s", c.volume, hq1), "global")
		c.verify(c.clients)
		return
	}
	c.moveTo(hq1)
	c.together(func() error { return c.cluster.powerOff(shop1) }) // nothing may have stayed behind
	c.verify(c.clients)
}

// moveTo moves the data that was on shop1 at first, and deletes the previous volumes as the command advises.
func (c *cell) moveTo(node string) {
	c.Helper()
	var out string
	c.whileWriting(func() { out = c.run("muster service move " + c.target() + " --to " + node) })
	c.verify(c.clients)
	c.commit(out)
	c.awaitCopiesOn("live", node)
	c.verify(c.clients)
}

// commit runs the commands with which the output of a move or a restore offers to delete the previous volumes.
func (c *cell) commit(output string) {
	c.Helper()
	commands := printedCommands(output, "volume rm")
	if len(commands) == 0 {
		c.Fatal("the output has no command that deletes the previous volumes")
	}
	for _, command := range commands {
		c.run(command)
	}
}

// whileShop2IsDead runs an operation while a node is dead that has a till and a replica. That node then returns.
func whileShop2IsDead(operation func(*cell)) func(*cell) {
	return func(c *cell) {
		c.together(func() error { return errors.Join(c.cluster.powerOff(shop2), c.cluster.awaitSilence(shop2)) })
		operation(c)
		c.together(func() error { return c.cluster.powerOn(shop2) })
		for _, s := range c.clients {
			c.await("the current version", commandTimeout, func() error {
				return c.checkVersion(s, c.definition.Version)
			})
		}
		c.verify(c.clients)
	}
}
