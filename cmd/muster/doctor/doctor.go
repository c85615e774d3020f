package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/cluster"
	"muster/cmd/muster/lock"
	"muster/cmd/muster/machine"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/settings"
	"muster/node"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/config"
	"muster/node/peers"
	"muster/p2p/identity"
)

// Command returns the "doctor" command.
func Command() *cobra.Command {
	var write string
	c := &cobra.Command{
		Use: "doctor", Short: "Diagnose problems with this node and suggest fixes", Args: cobra.NoArgs,
		Long: `Checks this node's cluster membership, operating system and daemon, and the health of the cluster as
this node sees it. The command starts two test containers and removes them afterwards.

The exit code is 1 if a check fails. Warnings do not affect the exit code.`,
		RunE: func(c *cobra.Command, _ []string) error {
			if write != "" {
				writeTo(write)
				return nil
			}
			cfg, err := settings.Read(c)
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(c.Context(), doctorTimeout)
			defer cancel()
			c.SetContext(ctx)
			found := examine(c, cfg)
			troubles := 0
			for _, f := range found {
				if f.Verdict == trouble {
					troubles++
				}
			}
			if err := output.Show(c, found, func(out *output.Printer) { printFindings(out, found) }); err != nil {
				return err
			}
			switch troubles {
			case 0:
				return nil
			case 1:
				return errors.New("1 check failed")
			}
			return fmt.Errorf("%d checks failed", troubles)
		},
	}
	settings.AddFlags(c, "dir", "api", "agent_api")
	cli.AddCredentialFlags(c)
	c.Flags().StringVar(&write, writeFlag, "", "")
	if err := c.Flags().MarkHidden(writeFlag); err != nil {
		panic(err) // unreachable: the flag is defined above
	}
	output.AddFlag(c)
	return c
}

func examine(c *cobra.Command, cfg config.Config) []finding {
	disk := tryDisk(cfg.Dir)
	if errors.Is(disk, errHangs) { // any check that reads the directory would hang too
		return append([]finding{evaluateDisk(cfg, disk)}, queryDaemon(c, cfg, 0)...)
	}
	if !c.Flags().Changed("dir") {
		cfg.Dir = dirOf(c, cfg)
	}
	found := examineMachine(cfg)
	i := slices.IndexFunc(found, func(f finding) bool { return f.Check == "disk" })
	if disk != nil && found[i].Verdict != trouble {
		found[i] = evaluateDisk(cfg, disk)
	}
	if found[i].Verdict != trouble {
		// Check containers only if the disk works, because a broken disk would fail this check too.
		found = append(found, examineContainers(c.Context(), cfg))
	}
	return append(found, examineDaemon(c, cfg)...)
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

func examineContainers(ctx context.Context, cfg config.Config) finding {
	what, do, err := machine.Try(ctx, cfg)
	f := finding{Check: "containers", Verdict: fine, What: what, Do: do}
	if err != nil {
		f.Verdict = trouble
	}
	return f
}

// labels maps the JSON values of check names and verdicts to more readable text for the table.
var labels = map[string]string{
	"rights": "privileges", "secrecy": "encryption", "announce": "zookeeper", string(trouble): "failed",
}

func label(value string) string { return cmp.Or(labels[value], value) }

func printFindings(out *output.Printer, found []finding) {
	var rows [][]string
	for _, f := range found {
		rows = append(rows, []string{label(f.Check), label(string(f.Verdict)), f.What})
		if f.Do != "" {
			rows = append(rows, []string{"", "→", f.Do})
		}
	}
	out.Table([]string{"CHECK", "STATUS", "FINDING"}, rows)
}

// A healthy daemon responds within daemonTimeout. All checks together, including those that query other nodes, may take
// up to doctorTimeout.
const (
	daemonTimeout = 5 * time.Second
	doctorTimeout = 30 * time.Second
)

// examineDaemon checks that the daemon is running, and then queries it.
func examineDaemon(c *cobra.Command, cfg config.Config) []finding {
	err := lock.Held(cfg.Dir)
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
	found = append(found, examineMembers(view), examineClocks(c, nodes, view), quorum, examineAgent(c, nodes, view, quorum.Verdict != trouble))
	found = append(found, examineVersions(c, nodes)...)
	if quorum.Verdict != trouble {
		found = append(found, examineSchedulers(c, nodes)...)
		found = append(found, examineRecovery(c, nodes)...)
		found = append(found, examineTransfers(c, nodes)...)
		found = append(found, examineImages(c, nodes)...)
		found = append(found, examineGuarantees(c, nodes)...)
	}
	found = append(found, examineVolumes(c, nodes)...)
	found = append(found, examineCSI(c, nodes)...)
	found = append(found, examineKubernetes(c, nodes)...)
	found = append(found, examineSnapshots(c, nodes, cfg)...)
	found = append(found, checkDuplicateNames(view.Nodes)...)
	found = append(found, examineDNS(c, nodes)...)
	found = append(found, examineNetwork(c, nodes, view)...)
	found = append(found, evaluateVersions(view.Nodes)...)
	if view.Leader != "" {
		var announced apitypes.AnnouncedView
		// Skip this check for leaders of older versions, which do not report their ZooKeeper announcement.
		if err := nodes.GetJSON(c.Context(), cli.NodePath("/muster/v1/announced", string(view.Leader), nil), &announced); err == nil && announced.Place != "" {
			found = append(found, evaluateAnnounced(announced))
		}
	}
	return found
}

// evaluateAnnounced checks that the leader is announced in ZooKeeper. A failure is only a warning, because the cluster
// itself does not use ZooKeeper.
func evaluateAnnounced(a apitypes.AnnouncedView) finding {
	f := finding{Check: "announce", Verdict: fine, What: fmt.Sprintf("the leader, %s, is announced at %s", a.Node, a.Place)}
	if !a.Kept {
		f.Verdict, f.What = warning, strings.TrimSuffix(fmt.Sprintf("%s is the leader but is not announced at %s: %s", a.Node, a.Place, a.Error), ": ")
		f.Do = "start ZooKeeper or restore the connection to it; only clients that find the leader through zk:// are affected"
	}
	return f
}

// examineClocks compares the clocks of all responding nodes.
func examineClocks(c *cobra.Command, nodes *client.Client, view peers.NodesView) finding {
	var all peers.Everyone[apitypes.ClockView]
	if err := nodes.GetJSON(c.Context(), cli.NodePath("/muster/v1/clock", "*", nil), &all); err != nil {
		return finding{Check: "clocks", Verdict: warning, What: "failed to compare the clocks: " + err.Error()}
	}
	for _, n := range view.Nodes {
		if n.Self {
			return evaluateClocks(n.Peer, all.Nodes)
		}
	}
	return evaluateClocks("", all.Nodes)
}

// maxClockSkew is how far a node's clock may differ from the median of all clocks. It includes a margin, because the
// nodes' responses arrive at different times.
const maxClockSkew = 10 * time.Second

// evaluateClocks reports the clocks that differ from the median by more than maxClockSkew.
func evaluateClocks(self identity.PeerID, clocks []apitypes.ClockView) finding {
	f := finding{Check: "clocks", Verdict: fine, What: "the clocks of all responding nodes agree"}
	if len(clocks) < 2 {
		f.What = "no other node to compare with"
		return f
	}
	clocks = slices.Clone(clocks)
	slices.SortFunc(clocks, func(a, b apitypes.ClockView) int { return a.Time.Compare(b.Time) })
	usual := clocks[len(clocks)/2].Time
	if len(clocks) == 2 { // there is no majority, so use this node's clock as the reference
		usual = clocks[0].Time
		if clocks[0].Peer != self {
			usual = clocks[1].Time
		}
	}
	var off []string
	for _, c := range clocks {
		ahead, where := c.Time.Sub(usual).Round(time.Second), "ahead of"
		if ahead < 0 {
			ahead, where = -ahead, "behind"
		}
		if ahead <= maxClockSkew {
			continue
		}
		name := c.Node
		if c.Peer == self {
			name = "this node"
		}
		off = append(off, fmt.Sprintf("the clock of %s is %s %s the others", name, ahead, where))
	}
	if len(off) > 0 {
		f.Verdict, f.What = warning, output.Abridge(off, "; ")
		f.Do = "run an NTP client on those nodes: tokens, certificates, offers and maintenance depend on the clock"
	}
	return f
}

func examineMembers(view peers.NodesView) finding {
	var silent, refusing []string
	reason, met := "", false
	for _, n := range view.Nodes {
		name := cmp.Or(n.Name, output.ShortID(string(n.Peer)))
		switch {
		case n.Refuses != "":
			refusing, reason = append(refusing, name), n.Refuses
		case !n.Alive && n.LastSeen.IsZero():
			silent = append(silent, name)
		case !n.Alive:
			silent = append(silent, name+" (for "+output.Since(n.LastSeen)+")")
		}
		met = met || !n.Self && !n.LastSeen.IsZero()
	}
	rejected := fmt.Sprintf("%s (of %s) rejected this node, %s",
		output.Abridge(refusing, ", "), output.Count(len(view.Nodes)-1, "other member"), reason)
	if len(refusing) > 0 && view.Leader != "" { // some members reject this node, but it still has a leader
		return finding{
			Check: "members", Verdict: warning, What: rejected,
			Do: "the remaining members accept this node: check the clocks of those that reject it, and run `muster doctor` there",
		}
	}
	if len(refusing) > 0 {
		return finding{
			Check: "members", Verdict: trouble, What: rejected,
			Do: "stop the daemon and join again with a new token; if this node was cloned, use an empty data directory",
		}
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
		f.What = fmt.Sprintf("%d of %d members are unresponsive: %s", len(silent), len(view.Nodes), output.Abridge(silent, ", "))
		f.Do = "start their daemons, or check that TCP and UDP port 5055 is reachable; remove permanently lost members with `muster node remove`"
	}
	return f
}

// evaluateVersions returns a finding that lists the nodes that do not run the most common muster version. It returns
// nil if all nodes run the same version.
func evaluateVersions(nodes []peers.NodeView) []finding {
	by := map[string][]string{}
	usual := ""
	for _, n := range nodes {
		if !n.Alive || n.Version == "" {
			continue
		}
		if by[n.Version] = append(by[n.Version], n.Name); len(by[n.Version]) > len(by[usual]) {
			usual = n.Version
		}
	}
	var others []string
	for _, version := range slices.Sorted(maps.Keys(by)) {
		if version != usual {
			others = append(others, fmt.Sprintf("version %s on %s", version, output.Abridge(by[version], ", ")))
		}
	}
	if len(others) == 0 {
		return nil
	}
	return []finding{{
		Check: "versions", Verdict: warning, What: strings.Join(others, "; ") + "; most nodes run " + usual,
		Do: "finish the upgrade: new features are rejected until all nodes run the new version",
	}}
}

func inBrackets(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return " (" + output.Abridge(names, ", ") + ")"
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
			"Use `muster recover` only after confirming that a majority is permanently lost"
	default:
		f.What = "no other member responds: this node is cut off, or all others are down; its tasks keep running"
		f.Do = "run `muster quorum` on another member. If it shows a leader, restore this node's connection; " +
			"no data is lost. Otherwise, start the other members"
	}
	return f
}

func examineQuorum(c *cobra.Command, nodes *client.Client, view peers.NodesView) finding {
	leader := cli.LeaderName(view)
	if leader == "" {
		return leaderless(view)
	}
	f := finding{Check: "quorum", Verdict: trouble}
	q, err := cluster.LeaderQuorum(c, nodes)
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
	spare := answering - (len(q.Voters)/2 + 1)
	if spare < 0 {
		f.What = fmt.Sprintf("responding voters: %d of %d; the cluster cannot make changes, but tasks keep running",
			answering, len(q.Voters))
		f.Do = "start the unresponsive voters, or restore the connection to them"
		return f
	}
	f.Verdict = fine
	f.What = fmt.Sprintf("%s is the leader in term %d; responding voters: %d of %d; the cluster can tolerate %s",
		leader, q.Term, answering, len(q.Voters), output.Count(spare, "voter failure"))
	switch {
	case spare == 0 && len(q.Voters) > 1:
		f.Verdict, f.Do = warning, "bring the unresponsive voters back, or add nodes: if another voter fails, the cluster cannot make changes"
	case len(q.Voters) == 1 && len(view.Nodes) > 2 && alive(view) <= 2:
		f.Verdict, f.Do = warning, "bring the unresponsive nodes back, or add nodes: three running nodes are needed to tolerate a failure"
	case len(q.Voters) == 1 && len(view.Nodes) > 2:
		f.Verdict, f.Do = warning, "wait a few seconds for two more nodes to become voters; if they do not, see `muster quorum`"
	case len(q.Voters) == 1:
		f.Verdict, f.Do = warning, "add nodes: three nodes are needed to tolerate a failure"
	default:
		if zone, found := zoneWithMajority(view); found {
			f.What += "; losing " + zone + " would stop all changes in the cluster, because it has most of the voters"
			f.Verdict, f.Do = warning, "run nodes that may vote in at least three zones; muster then spreads the voters"
		}
	}
	return f
}

func alive(view peers.NodesView) (n int) {
	for _, node := range view.Nodes {
		if node.Alive {
			n++
		}
	}
	return n
}

// examineAgent checks the registration of this node's agent with the leader.
func examineAgent(c *cobra.Command, nodes *client.Client, view peers.NodesView, led bool) finding {
	f := finding{Check: "agent", Verdict: fine}
	var self peers.NodeView
	for _, n := range view.Nodes {
		if n.Self {
			self = n
		}
	}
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
		if s := states(self); s != "" {
			f.Verdict, f.What = warning, s
			f.Do = "see `muster agents`; if the node was drained or deactivated, run `muster reactivate`"
		}
	}
	return f
}
