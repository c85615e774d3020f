package service

import (
	"fmt"
	"math"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
	"muster/node/network/ingress/traffic"
)

// getRequests returns a service's requests in the last hour, or nil if it had none. Like getUsage, it is optional.
func getRequests(c *cobra.Command, nodes *client.Client, a *marathon.App) *traffic.Summary {
	if len(a.Expose) == 0 {
		return nil
	}
	var s traffic.Summary
	err := nodes.GetJSON(c.Context(), traffic.SummaryPath+"?id="+url.QueryEscape(a.ID), &s)
	if err != nil || len(s.Routes) == 0 {
		return nil
	}
	return &s
}

// printRequests prints a table of the routes and versions, and charts of the hour. s may be nil.
func printRequests(out *output.Printer, s *traffic.Summary) {
	if s == nil {
		return
	}
	var rows [][]string
	for _, r := range s.Routes {
		version := "-"
		if r.Version != 0 {
			version = strconv.Itoa(r.Version)
		}
		rows = append(rows, []string{
			r.Route, version, formatRate(r.PerSecond), strconv.FormatUint(r.Requests, 10),
			formatShare(r.ClientErrors, r.Requests), formatShare(r.ServerErrors, r.Requests),
			formatLatency(r.P50), formatLatency(r.P95), formatLatency(r.P99),
		})
	}
	out.Line("")
	out.Table([]string{"ROUTE", "VERSION", "NOW", "LAST HOUR", "4XX", "5XX", "P50", "P95", "P99"}, rows)

	var requests, errors []float64
	for _, p := range s.History {
		requests = append(requests, p.PerSecond)
		errors = append(errors, p.PerSecond*float64(p.ServerErrors)/float64(max(p.Requests, 1)))
	}
	out.Line("")
	printRateChart(out, "requests", requests)
	printRateChart(out, "5xx", errors)
}

// printRateChart prints a bar for each minute, unless all rates are 0. Only a rate of 0 gets the lowest bar.
func printRateChart(out *output.Printer, title string, rates []float64) {
	peak := 0.0
	for _, rate := range rates {
		peak = max(peak, rate)
	}
	if peak == 0 {
		return
	}
	bars := []rune("▁▂▃▄▅▆▇█")
	var chart strings.Builder
	for _, rate := range rates {
		chart.WriteRune(bars[int(math.Ceil(max(rate, 0)/peak*float64(len(bars)-1)))])
	}
	out.Line("%-8s  %s  %dm, peak %s", title, chart.String(), len(rates), formatRate(peak))
}

func formatRate(perSecond float64) string {
	if perSecond == 0 || perSecond >= 10 {
		return fmt.Sprintf("%.0f/s", perSecond)
	}
	return fmt.Sprintf("%.2g/s", perSecond)
}

// formatShare returns a percentage, which is 0% only if part is 0.
func formatShare(part, whole uint64) string {
	if part == 0 {
		return "0%"
	}
	percent := 100 * float64(part) / float64(whole)
	if percent < 0.1 {
		return "<0.1%"
	}
	return fmt.Sprintf("%.1f%%", percent)
}

func formatLatency(seconds float64) string {
	if seconds < 0.001 {
		return "<1ms"
	}
	if seconds < 1 {
		return fmt.Sprintf("%.0fms", 1000*seconds)
	}
	return fmt.Sprintf("%.1fs", seconds)
}
