package service

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/serviceclient"
	"muster/node/client"
	"muster/node/frameworks/savings"
	"muster/node/frameworks/services/marathon"
)

func resizeCommand() *cobra.Command {
	var recommended bool
	var minHistory time.Duration
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		if !recommended {
			return errors.New("add --recommended; to choose other values, edit the definition and run it again")
		}
		a, err := serviceclient.GetApp(c, nodes, args[0])
		if err != nil {
			return err
		}
		advice, err := getAdvice(c, nodes, a, minHistory)
		if err != nil {
			return err
		}
		r := advice.Recommended
		changes := fmt.Sprintf("cpus %g -> %g, mem %g -> %g", a.CPUs, r.CPUs, a.Mem, r.Mem)
		update := map[string]any{"cpus": r.CPUs, "mem": r.Mem}
		if limits := formatLimits(r.Limits); limits != "" {
			changes, update["resourceLimits"] = changes+", "+limits, r.Limits
		}
		output.Notef(c, "%s: %s, from %s of usage. Put these values in its file too.", a.ID, changes, formatSeconds(r.Seconds))
		for _, note := range advice.Notes {
			output.Notef(c, "%s", note)
		}
		return updateService(c, nodes, a.ID, update)
	}
	r := cli.ServiceCommand("resize SERVICE --recommended", "Give a service the recommended CPUs and memory",
		cli.ExactlyOneArg("SERVICE"), run)
	r.Long = `Applies the service's row of "muster cluster savings" as an ordinary update, which "muster service rollback"
undoes. Limits are never lowered, and are raised if they would be below the new values.`
	r.Example = `  muster service resize web --recommended`
	r.Flags().BoolVar(&recommended, "recommended", false, "use the values that follow from the service's usage history")
	addMinHistoryFlag(r, &minHistory)
	return withWaitFlag(r)
}

func getAdvice(
	c *cobra.Command, nodes *client.Client, a *marathon.App, minHistory time.Duration,
) (*savings.Advice, error) {
	if a.Pod != nil {
		return nil, fmt.Errorf("%s is a pod, which is measured as a whole: divide the recommendation among its containers", a.ID)
	}
	switch u, err := queryUsage(c, nodes, a, minHistoryQuery(c, minHistory)); {
	case err != nil:
		return nil, err
	case len(u.Days) == 0:
		return nil, fmt.Errorf("%s has no usage history: it has not run yet", a.ID)
	case u.Recommended == nil:
		return nil, fmt.Errorf("%s has too little history: %s; if that includes its peak load, lower --min-history",
			a.ID, describeShortHistory(u.HistorySeconds, minHistory))
	default:
		return &u.Advice, nil
	}
}
