package matrix

import (
	"errors"
	"slices"
	"strings"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

// The operations in this file follow a mistake or a failure.

func backUpAndRestore(c *cell) {
	since := time.Now()
	c.awaitCopies("backup", "of the first rows", commandTimeout, func(all []volumeCopy) []volumeCopy {
		return slices.DeleteFunc(all, func(v volumeCopy) bool { return !v.Time.After(since) })
	})
	c.definition.Backup = withManualBackup.Backup // no later backup may have the mistake
	c.deploy()
	if c.name == job { // the backup was due in the same minute as a run
		c.await("a scheduled run", testbed.Timeout, func() error {
			if !slices.Contains(c.read(c.clients[0])[0].rows, scheduledRow) {
				return errors.New("its row is missing")
			}
			return nil
		})
	}
	c.write(c.clients) // the mistake
	out := c.run("muster volume restore " + c.target())
	c.expectUndone(since)
	c.commit(out)
	c.verify(c.clients)
}

// loseShop1 makes shop1 fail while the clients write. It returns the standby copies, oldest first.
func (c *cell) loseShop1(fail func(node string) error) []volumeCopy {
	c.Helper()
	since := time.Now()
	c.whileWriting(func() { c.awaitStandby(since) })
	c.definition.Standby = 3600 // so that the copy is sure to lack some rows
	c.deploy()
	c.together(func() error { return nil }) // a pass that had started finishes while the other cells catch up
	c.write(c.clients)
	c.whileWriting(func() { c.together(func() error { return fail(shop1) }) })
	c.together(func() error { return c.cluster.awaitLoss(shop1) })
	return c.awaitStandby(since)
}

// failOver recovers the workload as `muster status` advises. It returns the writes that only shop1 has.
func (c *cell) failOver(standby []volumeCopy) (stranded []write) {
	c.Helper()
	if c.name == global {
		c.exception = "stays"
		c.expectRejection("muster volume recover "+c.target()+" --to "+hq1, "global|node replace "+shop1)
		c.verify(c.except(shop1))
		return nil
	}
	commands, err := c.cluster.awaitRemedies("volume recover .*" + c.group)
	e2e.NoError(c, err)
	for _, command := range commands {
		c.run(command)
	}
	if stranded = c.verifyUpTo(standby[0].Time); len(stranded) == 0 {
		c.Fatal("the copy has all rows, so there is nothing to find on " + shop1)
	}
	return stranded
}

func recoverFromStandby(c *cell) {
	c.expectRejection("muster volume recover "+c.target(), "is available on "+shop1)
	standby := c.loseShop1(c.cluster.powerOff)
	stranded := c.failOver(standby)
	if c.name == global { // the head office can read the sales without the shop
		later := func(w write) bool { return !w.time.Before(standby[0].Time) }
		c.expectInCopies(standby, slices.DeleteFunc(slices.Clone(c.from(shop1)[0].written), later))
	}
	c.together(func() error { return errors.Join(c.cluster.powerOn(shop1), c.cluster.awaitAllNodes()) })
	c.verify(c.clients)
	if c.name != global {
		c.expectInCopies(c.awaitCopiesOn("retained", shop1), stranded)
	}
}

// failBack recovers from the loss of a link, during which the old instances keep running, and then returns to shop1.
// Afterwards the application must still be able to use both earlier states of its data.
func failBack(c *cell) {
	stranded := c.failOver(c.loseShop1(c.cluster.isolate))
	c.together(func() error { return errors.Join(c.cluster.reconnect(shop1), c.cluster.awaitAllNodes()) })
	c.verify(c.clients)
	if c.name == global {
		return
	}
	var recovered []write
	for _, s := range c.from(shop1) {
		recovered = append(recovered, s.written...)
	}
	interim := c.awaitCopies("live", "elsewhere", testbed.Timeout, slices.Clone)
	c.moveTo(shop1)
	c.run(c.attachCommand(c.awaitCopiesOn("retained", shop1)[0])) // one copy stands for all of its instant
	c.expectAttached(stranded)
	c.attachEach(slices.DeleteFunc(c.awaitCopiesOn("trashed", interim[0].Node), func(v volumeCopy) bool {
		// The trash may also have standby copies.
		return !slices.ContainsFunc(interim, func(live volumeCopy) bool { return live.Name == v.Name })
	}))
	c.expectAttached(recovered)
}

func replaceMachine(c *cell) {
	standby := c.loseShop1(c.cluster.powerOff)
	c.together(func() error {
		commands, err := c.cluster.awaitRemedies("node replace " + shop1)
		if err != nil {
			return err
		}
		stdout, stderr, err := c.cluster.shell(c.cluster.t.Context(), commands[0])
		if err != nil {
			return err
		}
		c.cluster.t.Logf("$ %s\n%s", commands[0], stderr)
		token, _, _ := strings.Cut(stdout, "\n")
		return c.cluster.joinSpare(shop1, token)
	})
	c.verifyUpTo(standby[0].Time)
}

// reboot cuts the power of all machines.
func reboot(c *cell) {
	c.whileWriting(func() {
		c.together(func() (err error) {
			for _, change := range []func(string) error{c.cluster.powerOff, c.cluster.powerOn} {
				for _, node := range nodes {
					err = errors.Join(err, change(node))
				}
			}
			return errors.Join(err, c.cluster.awaitAllNodes())
		})
	})
	c.verify(c.clients)
}

// retention stands for the 14 days after which the leader collects the records of absent agents.
const retention = 2 * time.Second

var shortRetention = []string{
	"--registry-max-agent-age", retention.String(), "--registry-gc-interval", "1s", "--agent-ping-timeout", "4s",
}

// stayOffline disconnects shop1 for longer than the leader keeps any record, and restarts the leader in that time.
func stayOffline(c *cell) {
	boots := map[*stream]string{}
	for _, s := range c.from(shop1) {
		boots[s] = c.read(s)[0].boot
	}
	c.together(func() error { return errors.Join(c.cluster.disconnect(shop1), c.cluster.awaitUnreachable()) })
	c.whileWriting(func() {
		c.together(func() error {
			leader := c.cluster.machine(hq1).Node
			return errors.Join(leader.Stop(), leader.Start(), c.cluster.awaitUnreachable(),
				testbed.Pause(c.cluster.t.Context(), 3*retention)) // the length of the outage is under test
		})
	})
	if c.name == job {
		c.exception = "waits" // nothing new starts offline, and the verification below finds a run on another node
	} else {
		c.verify(c.clients)
	}
	c.whileWriting(func() {
		c.together(func() error { return errors.Join(c.cluster.reconnect(shop1), c.cluster.awaitAllNodes()) })
	})
	c.deploy() // waits until the leader considers the instances ready
	c.verify(c.clients)
	for s, boot := range boots {
		if c.read(s)[0].boot != boot {
			c.Errorf("the instance of %s has restarted", s.name)
		}
	}
}
