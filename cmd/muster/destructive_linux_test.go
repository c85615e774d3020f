package main

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"muster/cmd/muster/cli"
	"muster/node/client"
)

// destructiveLines has a command line for each destructive command, and a part of the effects that it must name.
var destructiveLines = []struct {
	line, effect string
	ownDryRun    bool // --dry-run prints a plan instead of the effects
	needsYes     bool // a script must pass --yes
	isLocal      bool // it would change this machine, so the test never confirms it
	warns        bool // it names the effect even if it does not ask
}{
	{line: "service rm web", effect: "delete the service /web, and stop 2 instances"},
	{line: "service run group.yaml --prune", effect: "delete /store/mail", ownDryRun: true},
	{line: "service scale web 0", effect: "scale /web from 2 instances to 0"},
	{line: "service wipe web 0", effect: "stop any instance of /web"},
	{line: "job stop report", effect: "stop the run r1 of the job report"},
	{line: "job rm report --stop", effect: "stop 1 run of the job report"},
	{line: "task stop t1", effect: "stop the task t1 (driver) of framework F1 (spark)"},
	{line: "framework rm spark", effect: "kill 1 task: driver"},
	{line: "compose -p shop stop", effect: "stop 1 container of /shop/front"},
	{line: "compose -p shop down", effect: "remove the containers of /shop/front"},
	{line: "compose -p shop down front", effect: "remove the containers of /shop/front"},
	{line: "apply tree --prune --allow-mass-removal", effect: "delete the job report", ownDryRun: true},
	{line: "kubernetes rm y", effect: "the Kubernetes cluster y with all its objects", needsYes: true},
	{line: "volume rm /shop/uploads", effect: "move the volume /shop/uploads of /shop on n1 to the trash"},
	{line: "volume rm /shop/uploads --erase", effect: "permanently erase the volume /shop/uploads"},
	{line: "volume destroy n1 v1", effect: "move the volume v1 of "},
	{line: "volume csi rm disk", effect: "permanently delete the CSI volume disk of the plugin nfs"},
	{line: "secret rm token", effect: "permanently delete the secret /token with 2 versions"},
	{line: "config rm token", effect: "permanently delete the config /token"},
	{line: "secret key rotate --force", effect: "all secrets and configs"},
	{line: "image rm shop/web:1", effect: "remove the cached copies of shop/web:1"},
	{line: "image expire shop/web --tags *", effect: "permanently delete the image shop/web:1", ownDryRun: true},
	{line: "image expire /shop --tags *", effect: "permanently delete the image shop/web:1", ownDryRun: true, needsYes: true},
	{line: "user add eve --role deployer --group /shop", effect: "outside of it from /shop/front", warns: true},
	{line: "user sso rule set ci shop --role deployer --group /shop", effect: "isolate /shop", warns: true},
	{line: "user set ann --role deployer --group /shop", effect: "isolate /shop", warns: true},
	{line: "node drain n1", effect: "drain n1, and move or stop 1 task: driver"},
	{line: "node drain n1 --mark-gone", effect: "leave /web down, because its pools and constraints", warns: true},
	{line: "node gone n1", effect: "permanently mark the agent of n1 as gone, with 1 task"},
	{line: "node rm n1", effect: "permanently remove n1"},
	{line: "node leave", effect: "permanently remove n1"},
	{line: "node maintenance start n1", effect: "remove the agent of n1, and kill 1 task"},
	{line: "node reboot n1", effect: "reboot 1 node in waves", ownDryRun: true},
	{line: "node purge --dir node", effect: "kill all tasks", isLocal: true},
	{line: "join --switch-cluster --dir node token", effect: "delete its state and keys", isLocal: true},
}

func TestDestructiveCommandsAskOnlyAtATerminal(t *testing.T) {
	cluster := newFakeCluster(t)
	t.Chdir(t.TempDir())
	writeFile(t, "tree/jobs/.keep", "")
	writeFile(t, "node/.keep", "")
	writeFile(t, "group.yaml", "{id: /store, apps: []}")

	for _, test := range destructiveLines {
		expect := func(situation string, r runResult, wantsWrite, wantsEffect bool) {
			t.Helper()
			wrote := cluster.writes.Swap(0) > 0
			if wrote != wantsWrite || strings.Contains(r.output, test.effect) != wantsEffect {
				t.Errorf("%s, %s: wrote is %v, with the error %v and the output\n%s", test.line, situation, wrote, r.err, r.output)
			}
		}

		declined := runInTerminal(t, test.line, "n\n")
		expect("declined", declined, false, true)
		if declined.err == nil {
			t.Errorf("%s: succeeds although it was declined", test.line)
		}

		// --yes must not override --dry-run.
		dryRun := runInScript(t, test.line+" --dry-run --yes")
		expect("dry run", dryRun, false, !test.ownDryRun)
		if dryRun.err != nil && !test.ownDryRun {
			t.Errorf("%s: the dry run fails: %v", test.line, dryRun.err)
		}

		if !test.isLocal {
			expect("confirmed", runInTerminal(t, test.line, "y\n"), true, true)
			expect("with --yes", runInTerminal(t, test.line+" --yes", "n\n"), true, test.warns)
			expect("in a script", runInScript(t, test.line), !test.needsYes, test.warns)
		}
	}
}

func TestRedirectedOutputSkipsTheQuestionUnlessThereIsAWarning(t *testing.T) {
	cluster := newFakeCluster(t)
	for line, wantsQuestion := range map[string]bool{
		"job rm report --stop": false,
		"compose -p shop down": false,
		"kubernetes rm y":      true,
		"node leave":           true, // n1 is another machine
	} {
		r := runInTerminalWithOutput(t, line, "n\n", &strings.Builder{})
		asked := strings.Contains(r.output, "[y/N]") || strings.Contains(r.output, "to confirm:")
		wrote := cluster.writes.Swap(0) > 0
		if asked != wantsQuestion || wrote == wantsQuestion {
			t.Errorf("%s: wrote is %v, with the error %v and the output\n%s", line, wrote, r.err, r.output)
		}
	}
}

func TestExpiringAGroupWithRedirectedOutputNeedsYes(t *testing.T) {
	cluster := newFakeCluster(t)
	r := runInTerminalWithOutput(t, "image expire /shop --tags *", "y\n", &strings.Builder{})
	if cluster.writes.Load() > 0 {
		t.Errorf("the tags were deleted: %+v", r)
	}
}

func TestEveryDestructiveCommandIsTested(t *testing.T) {
	top := root()
	tested := []string{"muster compose up", "muster image push"} // they need a project or an image
	for _, test := range destructiveLines {
		c, _, err := top.Find(strings.Fields(test.line))
		if err != nil {
			t.Fatal(err)
		}
		tested = append(tested, c.CommandPath())
	}
	for _, c := range allCommands(top) {
		if cli.IsDestructive(c) && !slices.Contains(tested, c.CommandPath()) {
			t.Errorf("add %s to destructiveLines", c.CommandPath())
		}
	}
}

func TestScalingToSomeInstancesDoesNotAsk(t *testing.T) {
	cluster := newFakeCluster(t)
	if r := runInScript(t, "service scale web 1 --dry-run"); r.err != nil || cluster.writes.Load() > 0 {
		t.Errorf("the dry run has failed or changed something: %+v", r)
	}
	r := runInTerminal(t, "service scale web 1", "n\n")
	if cluster.writes.Load() == 0 {
		t.Errorf("the service was not scaled: %+v", r)
	}
}

func TestDryRunNeedsTheDestructiveFlag(t *testing.T) {
	cluster := newFakeCluster(t)
	for _, line := range []string{"secret key rotate", "secret key rotate --force=false", "image push missing", "join token"} {
		r := runInScript(t, line+" --dry-run")
		if !strings.Contains(fmt.Sprint(r.err), "--dry-run needs --") || cluster.writes.Load() > 0 {
			t.Errorf("%s: got %+v", line, r)
		}
	}
}

func TestDryRunBlocksTheWritesOfACommandThatDoesNotAsk(t *testing.T) {
	cluster := newFakeCluster(t)
	c := cli.MarkDestructive(cli.QueryCommand("rm", "", func(c *cobra.Command, nodes *client.Client) error {
		return nodes.SendJSON(c.Context(), "DELETE", "/v2/apps/web", nil, nil)
	}))
	c.SetOut(io.Discard)
	c.SetErr(io.Discard)
	c.SetArgs([]string{"--dry-run"})
	if err := c.ExecuteContext(t.Context()); err == nil || cluster.writes.Load() > 0 {
		t.Errorf("got the error %v after %d writes", err, cluster.writes.Load())
	}
}

type runResult struct {
	output string
	err    error
}

func runInScript(t *testing.T, line string) runResult {
	in, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()

	var out strings.Builder
	err = runWithStreams(t, line, in, &out, &out)
	return runResult{out.String(), err}
}

// runInTerminal runs a command in a pseudo-terminal, in which the user has typed ahead.
func runInTerminal(t *testing.T, line, typed string) runResult {
	return runInTerminalWithOutput(t, line, typed, nil)
}

// runInTerminalWithOutput is like runInTerminal, but redirects standard output unless stdout is nil.
func runInTerminalWithOutput(t *testing.T, line, typed string, stdout io.Writer) runResult {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	keys, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	must(err)
	defer keys.Close()
	must(unix.IoctlSetPointerInt(int(keys.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(keys.Fd()), unix.TIOCGPTN)
	must(err)
	tty, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	must(err)
	_, err = keys.WriteString(typed)
	must(err)

	screen := make(chan []byte)
	go func() {
		text, _ := io.ReadAll(keys) // it fails when the terminal is closed
		screen <- text
	}()
	if stdout == nil {
		stdout = tty
	}
	err = runWithStreams(t, line, tty, stdout, tty)
	must(tty.Close())
	return runResult{string(<-screen), err}
}

func runWithStreams(t *testing.T, line string, in io.Reader, out, errOut io.Writer) error {
	c := root()
	c.SetIn(in)
	c.SetOut(out)
	c.SetErr(errOut)
	return execute(t.Context(), c, strings.Fields(line))
}
