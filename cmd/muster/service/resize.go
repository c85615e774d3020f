package service

import (
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/frameworks/app"
	"muster/node/frameworks/savings"
	"muster/node/frameworks/services/marathon"
	"muster/telemetry/workload"
)

func resizeCommand() *cobra.Command {
	var recommended bool
	var minHistory time.Duration
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		if !recommended {
			return errors.New("add --recommended; to choose other values, edit the definition and run it again")
		}
		a, err := getApp(c, nodes, args[0])
		if err != nil {
			return err
		}
		r, err := getRecommendation(c, nodes, a, minHistory)
		if err != nil {
			return err
		}
		output.Notef(c, "%s: cpus %g -> %g, mem %g -> %g, from %s of usage. Put these values in its file too.",
			a.ID, a.CPUs, r.CPUs, a.Mem, r.Mem, formatSeconds(r.Seconds))
		return updateService(c, nodes, a.ID, resizeUpdate(a.App, r.Resources))
	}
	r := command("resize SERVICE --recommended", "Give a service the recommended CPUs and memory",
		cli.ExactlyOneArg("SERVICE"), run)
	r.Long = `Applies the service's row of "muster cluster savings" as an ordinary update, which "muster service rollback"
undoes. Limits that would be below the new values are raised.`
	r.Flags().BoolVar(&recommended, "recommended", false, "use the values that follow from the service's usage history")
	addMinHistoryFlag(r, &minHistory)
	return withDetachFlag(r)
}

func getRecommendation(
	c *cobra.Command, nodes *client.Client, a *marathon.App, minHistory time.Duration,
) (*savings.Recommendation, error) {
	if a.Pod != nil {
		return nil, fmt.Errorf("%s is a pod, which is measured as a whole: divide the recommendation among its containers", a.ID)
	}
	var u marathon.Usage
	query := url.Values{"id": {a.ID}, "minHistory": {minHistory.String()}}
	switch err := nodes.GetJSON(c.Context(), marathon.UsagePath+"?"+query.Encode(), &u); {
	case err != nil:
		return nil, err
	case u.Incomplete:
		return nil, fmt.Errorf("%s: %s", a.ID, incompleteHistory)
	case len(u.Days) == 0: // an earlier release recommends values without knowing the peak
		return nil, fmt.Errorf("%s has no usage history: it has not run yet, or its nodes or the leader need an upgrade", a.ID)
	case u.Recommended == nil:
		return nil, fmt.Errorf("%s has too little history: %s; if that includes its peak load, lower --min-history",
			a.ID, describeShortHistory(u.HistorySeconds, minHistory))
	}
	return u.Recommended, nil
}

// resizeUpdate returns the partial update that gives a service new requests.
func resizeUpdate(a *app.App, to workload.Resources) map[string]any {
	update := map[string]any{"cpus": to.CPUs, "mem": to.Mem}
	atLeast := func(limit *app.Limit, request float64) *app.Limit {
		if limit == nil || *limit == app.Unlimited {
			return limit
		}
		return new(max(*limit, app.Limit(request)))
	}
	if l := a.ResourceLimits; l != nil {
		update["resourceLimits"] = app.Limits{CPUs: atLeast(l.CPUs, to.CPUs), Mem: atLeast(l.Mem, to.Mem)}
	}
	return update
}
