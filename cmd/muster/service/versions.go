package service

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/serviceclient"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
)

// versions lists a service's versions, newest first.
type versions struct {
	Versions []string           `json:"versions"`
	History  []marathon.Version `json:"history"`

	LastStable int `json:"lastStable,omitempty"` // the number of the default version for a rollback, or 0
}

func getVersions(c *cobra.Command, nodes *client.Client, id string) (v versions, err error) {
	err = nodes.GetJSON(c.Context(), serviceclient.AppPath(id)+"/versions"+serviceclient.WithPods+"&embed=history", &v)
	return v, err
}

// numberOf returns the number of the version with which a task was started, or "-".
func (v versions) numberOf(t marathon.Task) string {
	for n, h := range v.History {
		if n < len(v.Versions) && v.Versions[n] == t.Version {
			return strconv.Itoa(h.Number)
		}
	}
	return "-"
}

// nameOf returns the number of the version with a timestamp, or the timestamp if the number is unknown.
func (v versions) nameOf(timestamp string) string {
	for _, h := range v.History {
		if h.Version == timestamp {
			return strconv.Itoa(h.Number)
		}
	}
	return timestamp
}

// summary lists the latest versions on one line.
func (v versions) summary() string {
	const most = 5
	var parts []string
	for _, h := range v.History[:min(most, len(v.History))] {
		text := strconv.Itoa(h.Number)
		if h.Stable {
			text += " (stable)"
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, ", ")
}

func (v versions) print(out *output.Printer) {
	var rows [][]string
	header := []string{"VERSION", "STABLE", "CREATED", "CHANGED"}
	for n, stamp := range v.Versions {
		row := []string{"-", "-", stamp, "-"}
		if n < len(v.History) {
			h := v.History[n]
			row[0], row[1] = strconv.Itoa(h.Number), map[bool]string{true: "yes", false: "no"}[h.Stable]
			if row[3] = strings.Join(h.Changed, ", "); h.Changed == nil {
				row[3] = "-"
			} else if len(h.Changed) == 0 {
				row[3] = "(restart)"
			}
			var digests []string
			for _, pin := range h.Images.Resolved() {
				digests = append(digests, fmt.Sprintf("%.19s", pin.Digest))
			}
			if len(digests) > 0 {
				header, row = append(header[:4], "DIGEST"), append(row, strings.Join(digests, ", "))
			}
		}
		rows = append(rows, row)
	}
	out.Table(header, rows)
}

func versionsCommand() *cobra.Command {
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		known, err := getVersions(c, nodes, args[0])
		if err != nil {
			return err
		}
		return output.Show(c, known, known.print)
	}
	c := cli.ServiceCommand("versions SERVICE", "List the versions of a service", cli.ExactlyOneArg("SERVICE"), run)
	c.Long = `Lists the last 50 versions of a service, with the fields that each one changed.
A version is stable if all of its instances became ready, and none failed soon afterward.`
	c.Example = `  muster service versions web`
	return c
}

func rollbackCommand() *cobra.Command {
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		known, err := getVersions(c, nodes, args[0])
		if err != nil {
			return err
		}
		implicit := len(args) == 1
		if implicit {
			a, err := serviceclient.GetApp(c, nodes, args[0])
			if err != nil {
				return err
			}
			if a.CanaryStatus != nil { // the previous version may be the canary's, if the service was scaled since
				args = append(args, a.CanaryStatus.StableVersion)
			} else if h := known.History; a.UpdatesInWaves() && known.LastStable == 0 && len(h) > 1 && !h[1].Stable {
				return fmt.Errorf("version %d never became ready on all nodes: "+
					"name a version from `muster service versions %s`", h[1].Number, a.ID)
			}
		}
		version, err := known.choose(args[1:])
		if err == nil && implicit {
			err = checkRollbackHasEffect(c.Context(), nodes, args[0], known.Versions[0], version)
		}
		if err != nil {
			return err
		}
		if implicit {
			output.Notef(c, "rolling back to version %s", known.nameOf(version))
		}
		if err := updateService(c, nodes, args[0], map[string]string{"version": version}); err != nil {
			return err
		}
		if cli.Waits(c) {
			output.Notef(c, "rolled back to version %s", known.nameOf(version))
		}
		return nil
	}
	const use, short = "rollback SERVICE [VERSION]", "Roll a service back to an earlier version"
	c := withWaitFlag(cli.ServiceCommand(use, short, cobra.RangeArgs(1, 2), run))
	c.Long = `Rolls a service back to its last stable version, or to VERSION, which is a number or a timestamp.
If no earlier version was stable, it selects the previous one. During a canary update, it abandons the update.
The rollback creates a new version. ` + "`muster service versions` lists the versions."
	c.Example = `  muster service rollback web`
	return c
}

// choose returns the version that a rollback's optional argument selects.
func (v versions) choose(args []string) (string, error) {
	if len(args) == 0 && v.LastStable > 0 {
		args = []string{strconv.Itoa(v.LastStable)}
	}
	if len(args) == 0 {
		if len(v.Versions) < 2 {
			return "", errors.New("the service has no earlier version to roll back to")
		}
		return v.Versions[1], nil
	}
	number, err := strconv.Atoi(strings.TrimPrefix(args[0], "v"))
	if err != nil {
		return args[0], nil // a timestamp, which the API checks
	}
	for _, h := range v.History {
		if h.Number == number {
			return h.Version, nil
		}
	}
	return "", fmt.Errorf("version %d not found: the service has versions %d to %d",
		number, v.History[len(v.History)-1].Number, v.History[0].Number)
}
