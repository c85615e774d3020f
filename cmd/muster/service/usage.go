package service

import (
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/savings"
	"muster/node/frameworks/services/marathon"
	"muster/node/problems"
)

// getUsage returns a service's measured usage, or nil if it is not available. The rest of
// "service show" is useful without it.
func getUsage(c *cobra.Command, nodes *client.Client, a *marathon.App) *marathon.Usage {
	u, err := queryUsage(c, nodes, a, url.Values{})
	if err != nil {
		return nil
	}
	u.History, u.Days = nil, nil // they are meant for charts
	return u
}

func queryUsage(c *cobra.Command, nodes *client.Client, a *marathon.App, query url.Values) (*marathon.Usage, error) {
	var u marathon.Usage
	query.Set("id", a.ID)
	if err := nodes.GetJSON(c.Context(), marathon.UsagePath+"?"+query.Encode(), &u); err != nil {
		return nil, err
	}
	return &u, nil
}

func usageRows(a *marathon.App, u *marathon.Usage) (rows [][]string) {
	if u == nil || u.Measured == 0 && u.PeakMem == 0 {
		return nil
	}
	if u.Measured > 0 {
		measured := output.Count(u.Measured, "instance")
		if u.Measured < u.Instances {
			measured = fmt.Sprintf("%d of %d instances", u.Measured, u.Instances)
		}
		rows = append(rows, []string{"usage", fmt.Sprintf("cpus:%.2f mem:%.0f (mean of %s)", u.CPUs, u.Mem, measured)})
	}
	if peak := fmt.Sprintf("mem:%.0f", u.PeakMem); u.OOMKills > 0 {
		rows = append(rows, []string{"peak", peak + ", with " + output.Count(int(u.OOMKills), "OOM kill")})
	} else if u.PeakMem > 0 {
		rows = append(rows, []string{"peak", peak})
	}
	advice := "nothing yet: " + describeShortHistory(u.HistorySeconds, savings.DefaultMinHistory)
	if r := u.Recommended; r != nil {
		values := strings.TrimSpace(fmt.Sprintf("cpus:%g mem:%g %s", r.CPUs, r.Mem, formatLimits(r.Limits)))
		advice = fmt.Sprintf("%s, from %s of usage", values, formatSeconds(r.Seconds))
		if a.Pod != nil {
			advice += " of the whole pod"
		}
	}
	if len(u.ShortOf) > 0 {
		rows = append(rows, []string{"shortage", strings.Join(u.ShortOf, ", ")})
	}
	rows = append(rows, []string{"recommended", advice})
	for _, note := range u.Notes {
		rows = append(rows, []string{"", note})
	}
	return rows
}

// formatLimits returns limits as they are written in a definition, or "" if there are none.
func formatLimits(l *definition.Limits) string {
	if l == nil || *l == (definition.Limits{}) {
		return ""
	}
	var fields []string
	add := func(name string, limit *definition.Limit) {
		if limit != nil && *limit == definition.Unlimited {
			fields = append(fields, name+": unlimited")
		} else if limit != nil {
			fields = append(fields, fmt.Sprintf("%s: %g", name, *limit))
		}
	}
	add("cpus", l.CPUs)
	add("mem", l.Mem)
	return "resourceLimits: {" + strings.Join(fields, ", ") + "}"
}

func describeShortHistory(seconds float64, needed time.Duration) string {
	return fmt.Sprintf("%s of usage is recorded, and %s is needed", formatSeconds(seconds), formatSeconds(needed.Seconds()))
}

func formatSeconds(s float64) string {
	return strings.Replace(output.Duration(time.Duration(s)*time.Second), "h0m", "h", 1)
}

// contentionRows returns the problems of a service that is short of CPU time. Like getUsage, it is optional.
func contentionRows(c *cobra.Command, nodes *client.Client, id string) (rows [][]string) {
	var list problems.List
	if nodes.GetJSON(c.Context(), problems.Path, &list) != nil {
		return nil
	}
	for _, p := range list.Problems {
		if p.Subject.Name == id && (p.Kind == problems.ServiceStarved || p.Kind == problems.ServiceThrottled) {
			rows = append(rows, []string{"short of CPU", p.Cause})
		}
	}
	return rows
}
