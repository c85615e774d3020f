package upgrade

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/fleet/release"
	"muster/node/fleet/waves"
)

const (
	pollInterval = time.Second
	// maxOutage is how long the contacted node may be unavailable. It restarts during its own upgrade.
	maxOutage = 15 * time.Minute
)

func showOrFollow(c *cobra.Command, nodes *client.Client, s release.Status, wait bool) error {
	if !wait {
		return show(c, s)
	}
	s, err := follow(c, nodes, s)
	if err != nil {
		return err
	}
	return errors.Join(output.Show(c, s, func(out *output.Printer) { out.Line("%s", summarize(s)) }), failureOf(s))
}

func show(c *cobra.Command, s release.Status) error {
	return output.Show(c, s, func(out *output.Printer) {
		if out.Line("%s", summarize(s)); s.State == release.None {
			return
		}
		var rows [][]string
		for _, n := range s.Nodes {
			if n.State == release.Failed {
				n.Reason = "" // too long for a table
			}
			rows = append(rows, []string{n.Name, n.Version, string(n.State), n.Reason})
		}
		out.Table([]string{"NODE", "VERSION", "STATE", "REASON"}, rows)
		if err := failureOf(s); err != nil {
			for line := range strings.SplitSeq(err.Error(), "\n") {
				out.Line("%s", line)
			}
		}
	})
}

func summarize(s release.Status) string {
	if s.State == release.None {
		return "there is no upgrade"
	}
	text := fmt.Sprintf("upgrade of %s to %s: %s (%d of %d done", s.Selector, s.Version, s.State,
		s.Count(release.Upgraded, release.Current), len(s.Nodes))
	for _, state := range []release.State{release.Failed, release.Skipped, release.Offline} {
		if n := s.Count(state); n > 0 {
			text += fmt.Sprintf(", %d %s", n, state)
		}
	}
	return text + ")"
}

// failureOf returns an error if the upgrade needs an admin's decision.
func failureOf(s release.Status) error {
	if s.Reason != "" {
		return errors.New(s.Reason)
	}
	var causes []string
	for _, n := range s.Nodes {
		if n.State == release.Failed || n.Overdue && n.State == release.Restarting {
			causes = append(causes, n.Name+": "+strings.TrimSpace(n.Reason))
		}
	}
	if causes == nil {
		return nil
	}
	return fmt.Errorf("%s\nrun `muster upgrade resume`, `muster upgrade skip NODE` or `muster upgrade cancel`",
		strings.Join(causes, "\n"))
}

// follow prints the changes of the nodes until the upgrade has finished or stopped.
func follow(c *cobra.Command, nodes *client.Client, s release.Status) (release.Status, error) {
	printed := map[string]string{}
	for {
		printChanges(c, s, printed)
		if failureOf(s) != nil || s.State != waves.Running && s.State != waves.AwaitingQuorum {
			return s, nil
		}
		next, err := pollStatus(c, nodes)
		if err != nil {
			return s, fmt.Errorf("%w; the upgrade continues: see `muster upgrade status`", err)
		}
		if !next.Started.Equal(s.Started) {
			return s, errors.New("the upgrade was canceled or replaced")
		}
		if next.State == waves.AwaitingQuorum && s.State != next.State {
			output.Notef(c, "waiting, because restarting the next voter would lose the quorum")
		}
		s = next
	}
}

// printChanges prints the nodes whose lines differ from those in printed, which it updates.
func printChanges(c *cobra.Command, s release.Status, printed map[string]string) {
	for _, n := range s.Nodes {
		line := n.Name + ": " + string(n.State)
		if n.Reason != "" && n.State != release.Failed {
			line += ": " + n.Reason
		}
		if line != printed[n.Peer] && n.State != release.Waiting && n.State != release.Downloaded {
			printed[n.Peer] = line
			output.Notef(c, "%s", line)
		}
	}
}

func pollStatus(c *cobra.Command, nodes *client.Client) (release.Status, error) {
	for began := time.Now(); ; {
		select {
		case <-c.Context().Done():
			return release.Status{}, context.Cause(c.Context())
		case <-time.After(pollInterval):
		}
		s, err := send(c, nodes, http.MethodGet, "", nil)
		e, _ := errors.AsType[*client.StatusError](err)
		denied := e != nil && (e.Code == http.StatusUnauthorized || e.Code == http.StatusForbidden)
		if err == nil || denied || time.Since(began) > maxOutage {
			return s, err
		}
	}
}
