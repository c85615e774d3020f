package doctor

import (
	"cmp"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/doctor/findings"
	"muster/cmd/muster/doctor/preflight"
	"muster/cmd/muster/doctor/subprocess"
	"muster/cmd/muster/lock"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/settings"
	"muster/node"
	"muster/node/client"
	"muster/node/config"
	"muster/node/peers"
	"muster/node/problems"
	"muster/p2p/identity"
)

// Command returns the "doctor" command.
func Command() *cobra.Command {
	var write string
	c := &cobra.Command{
		Use: "doctor", Short: "Diagnose problems with this node and suggest fixes", Args: cobra.NoArgs,
		Example: `  muster doctor
  muster doctor --context prod`,
		Long: `Checks this node's cluster membership, operating system and daemon, and adds the cluster's problems
from "muster status". The command starts two test containers and removes them afterwards.

The exit code is 1 if a check fails. Warnings do not affect the exit code.

On a logged-in machine that is not a node, it checks the cluster of the current context instead.
To check another node, use "muster node doctor".`,
		RunE: func(c *cobra.Command, _ []string) error {
			if write != "" {
				writeTo(write)
				return nil
			}
			cfg, err := readSettings(c)
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(c.Context(), doctorTimeout)
			defer cancel()
			c.SetContext(ctx)
			return findings.Report(c, examine(c, cfg))
		},
	}
	settings.AddFlags(c, "dir", "api", "agent_api")
	cli.AddCredentialFlags(c)
	c.Flags().String("context", "", "check the cluster of this context instead of this machine")
	c.Flags().StringVar(&write, writeFlag, "", "")
	c.Flags().Bool(subprocess.StdinFlag, false, "")
	if err := errors.Join(c.Flags().MarkHidden(writeFlag), c.Flags().MarkHidden(subprocess.StdinFlag)); err != nil {
		panic(err) // unreachable: the flags are defined above
	}
	output.AddFlag(c)
	return c
}

func examine(c *cobra.Command, cfg config.Config) []finding {
	if subprocess.ChecksOnlyContainers() {
		return []finding{preflight.Containers(c.Context(), cfg)}
	}
	disk := tryDisk(cfg.Dir)
	if errors.Is(disk, errHangs) { // any check that reads the directory would hang too
		return append([]finding{evaluateDisk(cfg, disk)}, queryDaemon(c, cfg, 0)...)
	}
	if checksContext(c, cfg) {
		return examineContext(c)
	}
	if !c.Flags().Changed("dir") {
		cfg.Dir = dirOf(c, cfg)
	}
	found := append(examineMachine(cfg), examineSavedFirewall(firewallFiles)...)
	i := slices.IndexFunc(found, func(f finding) bool { return f.Check == "disk" })
	if disk != nil && found[i].Verdict != trouble {
		found[i] = evaluateDisk(cfg, disk)
	}
	if found[i].Verdict != trouble {
		// Check containers only if the disk works, because a broken disk would fail this check too.
		containers := preflight.Containers(c.Context(), cfg)
		found = append(found, containers)
		found = append(found, examineOldContainers(cfg)...)
		if containers.Verdict == fine && os.Geteuid() == 0 {
			found = append(found, preflight.Network(cfg))
		}
	}
	return withoutRejectedMembership(preferDaemonUsage(append(found, examineDaemon(c, cfg)...)))
}

const rejoinAdvice = "stop the daemon and join again with a new token; if this node was cloned, use an empty data directory; " +
	"if it is the original, see `muster status` on another node"

// withoutRejectedMembership removes the finding that the node's certificate is valid if the members reject the node.
func withoutRejectedMembership(found []finding) []finding {
	if !slices.ContainsFunc(found, func(f finding) bool { return f.Do == rejoinAdvice }) {
		return found
	}
	return slices.DeleteFunc(found, func(f finding) bool { return f.Check == "membership" && f.Verdict == fine })
}

// dirOf returns the node directory to check. Normally that is the configured directory. If it contains no node, dirOf
// asks the daemon at the API address for its directory, which finds the nodes of `muster dev`.
func dirOf(c *cobra.Command, cfg config.Config) string {
	if _, err := node.Membership(cfg); !errors.Is(err, identity.ErrNoIdentity) {
		return cfg.Dir
	}
	nodes, err := connect(c, cfg)
	var reported struct{ Flags map[string]string }
	if err == nil {
		ctx, cancel := context.WithTimeout(c.Context(), daemonTimeout)
		defer cancel()
		err = nodes.GetJSON(ctx, "/flags", &reported)
	}
	if dir := reported.Flags["work_dir"]; err == nil && dir != "" {
		return filepath.Dir(dir)
	}
	return cfg.Dir
}

// A healthy daemon responds within daemonTimeout. All checks together, including those that query other nodes, may take
// up to doctorTimeout.
const (
	daemonTimeout = 5 * time.Second
	doctorTimeout = 30 * time.Second
)

// examineDaemon checks that the daemon is running, and then queries it.
func examineDaemon(c *cobra.Command, cfg config.Config) []finding {
	err := lock.CheckUnlocked(cfg.Dir)
	var busy lock.BusyError
	switch {
	case err == nil:
		return []finding{{Check: "daemon", Verdict: trouble, What: "not running",
			Do: "start it with `systemctl start muster` or `muster daemon`; if it stopped unexpectedly, check its log"}}
	case !errors.As(err, &busy):
		return []finding{{Check: "daemon", Verdict: trouble, What: err.Error()}}
	}
	return queryDaemon(c, cfg, busy.PID)
}

// queryDaemon runs the checks that need the daemon's API. pid is the daemon's process ID, or 0 if it is unknown.
func queryDaemon(c *cobra.Command, cfg config.Config, pid int) []finding {
	var found []finding
	if pid != 0 {
		found = append(found, finding{Check: "daemon", Verdict: fine, What: fmt.Sprintf("running as process %d", pid)})
	}
	nodes, err := connect(c, cfg)
	if err != nil {
		return append(found, finding{Check: "api", Verdict: trouble, What: err.Error()})
	}
	var view peers.NodesView
	atOnce, cancel := context.WithTimeout(c.Context(), daemonTimeout)
	err = nodes.GetJSON(atOnce, "/muster/v1/nodes", &view)
	cancel()
	if errors.Is(err, context.DeadlineExceeded) && pid == 0 {
		return []finding{{Check: "daemon", Verdict: trouble, What: fmt.Sprintf("no response within %v", daemonTimeout), Do: "when the disk responds again, restart the daemon; a restart does not stop tasks"}}
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return []finding{{
			Check: "daemon", Verdict: trouble, What: fmt.Sprintf("running as process %d, but no response within %v", pid, daemonTimeout),
			Do: fmt.Sprintf("if `ps -o stat,wchan,cmd %[1]d` shows state T, resume the daemon with `kill -CONT %[1]d`; "+
				"otherwise check the machine's load and disk, or restart the daemon, which does not stop tasks", pid),
		}}
	}
	if err != nil {
		return append(found, checkAPIError(c, nodes, err))
	}
	quorum := examineQuorum(c, nodes, view)
	found = append(found, examineMembers(view), quorum, examineAgent(c, nodes, view, quorum.Verdict != trouble))
	found = append(found, examineSnapshots(c, nodes, cfg)...)
	found = append(found, examineDNS(c, nodes)...)
	found = append(found, examineDaemonUsage(c, nodes, string(resolve.Self(view).Peer))...)
	if quorum.Verdict == trouble {
		view.Leader = "" // do not wait for it again
	}
	return examineCluster(c, nodes, view, found)
}

// examineMembers checks this node's own connections, which the leader may be unable to see.
func examineMembers(view peers.NodesView) finding {
	var silent, refusing, old []string
	reason, met := "", false
	for _, n := range view.Nodes {
		name := cmp.Or(n.Name, output.ShortID(string(n.Peer)))
		switch {
		case n.TooOld:
			old = append(old, name+" ("+n.Version+")")
		case n.Refuses != "":
			refusing, reason = append(refusing, name), n.Refuses
		case !n.Alive && n.LastSeen.IsZero():
			silent = append(silent, name)
		case !n.Alive:
			silent = append(silent, name+" (for "+output.Since(n.LastSeen)+")")
		}
		met = met || !n.Self && !n.LastSeen.IsZero()
	}
	if len(old) > 0 {
		return finding{
			Check: "members", Verdict: trouble, What: "the release of " + output.JoinTruncated(old, ", ") + " is too old",
			Do: "on each such node, " + problems.OldReleaseRemedy,
		}
	}
	rejected := fmt.Sprintf("%s (of %s) rejected this node, %s",
		output.JoinTruncated(refusing, ", "), output.Count(len(view.Nodes)-1, "other member"), reason)
	if len(refusing) > 0 && view.Leader != "" { // some members reject this node, but it still has a leader
		return finding{
			Check: "members", Verdict: warning, What: rejected,
			Do: "the remaining members accept this node: check the clocks of those that reject it, and run `muster doctor` there",
		}
	}
	if len(refusing) > 0 {
		return finding{Check: "members", Verdict: trouble, What: rejected, Do: rejoinAdvice}
	}
	if !met && view.Leader == "" { // a single-node cluster would have elected itself
		return finding{
			Check: "members", Verdict: trouble, What: "no other member responds at its last known address" + inBrackets(silent),
			Do: "start their daemons, or check that TCP and UDP port 5055 is reachable; " +
				"if all their addresses have changed, put one of the new addresses in the `bootstrap` setting",
		}
	}
	f := finding{Check: "members", Verdict: fine, What: fmt.Sprintf("all %d members are responding", len(view.Nodes))}
	if len(view.Nodes) == 1 {
		f.What = "this node is the only member"
	}
	if len(silent) > 0 {
		f.Verdict = warning
		f.What = fmt.Sprintf("%d of %d members are unresponsive: %s", len(silent), len(view.Nodes), output.JoinTruncated(silent, ", "))
		f.Do = "start their daemons, or check that TCP and UDP port 5055 is reachable; " +
			"remove permanently lost members with `muster node rm`, after `muster node replace` if they get a new machine"
	}
	return f
}

func inBrackets(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return " (" + output.JoinTruncated(names, ", ") + ")"
}

// leaderless returns the finding for a node that knows no leader. The finding does not claim that the whole cluster has
// no leader, because the other nodes may be working normally behind a network partition. Recovering the cluster from
// this node would then undo their changes.
func leaderless(view peers.NodesView) finding {
	f := finding{Check: "quorum", Verdict: trouble}
	switch others := slices.ContainsFunc(view.Nodes, func(n peers.NodeView) bool { return n.Alive && !n.Self }); {
	case view.Rejected():
		f.What = "no leader is known: the other members may have one, but they reject this node"
	case others || len(view.Nodes) < 2:
		f.What = "no leader is known: the responding nodes cannot make changes, but tasks keep running"
		f.Do = "start the unresponsive voters, or restore the connection to them: they may still have a leader. " +
			"Use `muster cluster recover` only after confirming that a majority is permanently lost"
	default:
		f.What = "no other member responds: this node is cut off, or all others are down; its tasks keep running"
		f.Do = "run `muster cluster quorum` on another member. If it shows a leader, restore this node's connection; " +
			"no data is lost. Otherwise, start the other members"
	}
	isOtherVoter := func(n peers.NodeView) bool { return n.Alive && !n.Self && (n.Role == "voter" || n.Role == "leader") }
	if !view.Rejected() && !slices.ContainsFunc(view.Nodes, isOtherVoter) {
		f.Do += "; " + problems.StrandedRemedy
	}
	return f
}

// examineQuorum checks that the cluster can make changes now. The cluster's problems tell which failures it survives.
func examineQuorum(c *cobra.Command, nodes *client.Client, view peers.NodesView) finding {
	leader := cli.LeaderName(view)
	if leader == "" {
		return leaderless(view)
	}
	f := finding{Check: "quorum", Verdict: trouble}
	q, err := resolve.Quorum(c.Context(), nodes)
	if err != nil {
		f.What = err.Error()
		return f
	}
	answering := 1
	for _, v := range q.Voters {
		if v.Peer != q.Leader && q.Since(v.LastContact) < 10*time.Second {
			answering++
		}
	}
	if answering <= len(q.Voters)/2 {
		f.What = fmt.Sprintf("responding voters: %d of %d; the cluster cannot make changes, but tasks keep running",
			answering, len(q.Voters))
		f.Do = "start the unresponsive voters, or restore the connection to them"
		return f
	}
	f.Verdict = fine
	f.What = fmt.Sprintf("%s is the leader in term %d; responding voters: %d of %d", leader, q.Term, answering, len(q.Voters))
	return f
}

// examineAgent checks the registration of this node's agent with the leader.
func examineAgent(c *cobra.Command, nodes *client.Client, view peers.NodesView, led bool) finding {
	f := finding{Check: "agent", Verdict: fine}
	self := resolve.Self(view)
	if self.Role == "gateway" {
		f.What = "not needed: this node is a gateway"
		return f
	}
	if self.NoTasks {
		f.What = "not needed: this node only votes and runs no tasks"
		return f
	}
	if !led {
		f.Verdict, f.What = trouble, "not registered: there is no leader"
		return f
	}
	states, err := resolve.AgentStates(c, nodes, view)
	switch {
	case err != nil:
		f.Verdict, f.What = trouble, err.Error()
	default:
		f.What = "registered"
		if s := states.StateOf(self); s != "" {
			f.Verdict, f.What = warning, s
			f.Do = "see `muster node list`; if the node was drained or deactivated, run `muster node reactivate " + string(self.Peer) + "`"
		}
		if withheld := states.ByID[self.AgentID].GetWithheld(); len(withheld) > 0 {
			f.Verdict = warning
			f.What = "registered, but " + strings.Join(withheld, "; ")
			f.Do = "see the remedy in `muster status`"
		}
	}
	return f
}

func readSettings(c *cobra.Command) (cfg config.Config, err error) {
	if c.Flags().Changed(subprocess.StdinFlag) {
		err = gob.NewDecoder(c.InOrStdin()).Decode(&cfg)
		return cfg, err
	}
	// A list is meant for the commands that call any node. It cannot be this node's setting.
	if strings.Contains(os.Getenv("MUSTER_API"), ",") {
		if err := os.Unsetenv("MUSTER_API"); err != nil {
			return cfg, err
		}
	}
	return settings.Read(c)
}
