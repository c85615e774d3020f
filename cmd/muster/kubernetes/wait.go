package kubernetes

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/frameworks/kubernetes/spec"
)

// deleted is the state that the CLI reports for a cluster that no longer exists.
const deleted spec.State = "deleted"

// waiter waits for a change that the leader carries out.
type waiter struct {
	deleting bool
	timeout  time.Duration
}

func (w *waiter) addFlags(c *cobra.Command) {
	cli.AddWaitFlag(c, true)
	c.Flags().DurationVar(&w.timeout, "timeout", 30*time.Minute, "how long to wait; the change continues afterwards")
}

func (w *waiter) followAndReport(c *cobra.Command, t target) error {
	st, err := w.follow(c, t)
	if err != nil {
		return err
	}
	return output.Result(c, st, "Kubernetes cluster %s is %s", t.name, st.State)
}

// follow prints the progress until the change is complete. It continues through a leader election.
func (w *waiter) follow(c *cobra.Command, t target) (st spec.Status, err error) {
	ctx, cancel := context.WithTimeoutCause(c.Context(), w.timeout, fmt.Errorf("timed out after %v", w.timeout))
	defer cancel()
	var shown []string
	began := time.Now()
	err = cli.AwaitForever(ctx, func() (done bool, err error) {
		if st, err = t.status(c); w.deleting && cli.HasStatus(err, http.StatusNotFound) {
			st = spec.Status{Cluster: spec.Cluster{Name: t.name}, State: deleted}
			return true, nil
		} else if err != nil || !cli.Waits(c) {
			return true, err
		}
		lines := progress(st)
		for _, line := range lines {
			if !slices.Contains(shown, line) {
				output.Fprintf(c.ErrOrStderr(), "%4.0fs  %s\n", time.Since(began).Seconds(), line)
			}
		}
		shown = lines
		return st.State == spec.Ready || st.Deployed, crashLoop(t, st)
	})
	if err != nil && ctx.Err() != nil {
		return st, fmt.Errorf("%w; the change continues: see `%s`", err, t.commandLine("status"))
	}
	return st, err
}

// crashLoop returns an error if a component cannot start with the requested image.
func crashLoop(t target, st spec.Status) error {
	for _, k := range st.ControlPlane {
		if k.Failing && k.Image == st.Cluster.Image && !st.Cluster.Deleting {
			return fmt.Errorf("%s does not start: see `muster service show %s/%[1]s`. muster keeps trying; "+
				"`%[3]s` selects another image", k.Name, st.Cluster.Group(), t.commandLine("upgrade"))
		}
	}
	return nil
}

func progress(st spec.Status) (lines []string) {
	for _, k := range st.ControlPlane {
		switch {
		case st.Cluster.Deleting && k.Image == "":
			lines = append(lines, k.Name+": stopping")
		case st.Cluster.Deleting || k.Image != st.Cluster.Image:
		case k.IsRunningImage(k.Image):
			lines = append(lines, k.Name+": ready")
		default:
			lines = append(lines, k.Name+": deploying")
		}
	}
	for _, n := range st.Workload.Nodes {
		switch {
		case st.Cluster.Deleting:
			lines = append(lines, fmt.Sprintf("node %s: stopping", n.Name))
		case n.Image == st.Cluster.Image && !n.Outdated || n.State != spec.NodeReady:
			lines = append(lines, fmt.Sprintf("node %s: %s", n.Name, n.State))
		}
	}
	return append(lines, st.Problems...)
}
