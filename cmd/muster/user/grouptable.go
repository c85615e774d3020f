package user

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"muster/cmd/muster/output"
	"muster/offers/tenant"
)

func printGroups(out *output.Printer, groups []tenant.Status) {
	var rows [][]string
	hasShares := slices.ContainsFunc(groups, func(g tenant.Status) bool { return g.Share != nil })
	for _, g := range groups {
		row := []string{g.ID}
		for _, name := range tenant.Resources {
			text := fmt.Sprintf("%.12g", g.Used[name])
			if limit, limited := g.Quota[name]; limited {
				text += fmt.Sprintf(" of %.12g", limit)
			}
			row = append(row, text)
		}
		var allowed []string
		for _, a := range g.Allow {
			allowed = append(allowed, string(a))
		}
		var network string
		if g.IsIsolated() {
			network = "isolated"
		} else if g.IsolatedByDefault {
			network = "isolated by default"
		} else if g.Nested && g.Isolated != nil { // the isolation of an enclosing group still applies
			network = "open to parent"
		}
		if g.Nested {
			row = append(row, "inherited", cmp.Or(network, "inherited"), "inherited")
		} else {
			pools := cmp.Or(strings.Join(g.Pools, ","), "default")
			row = append(row, pools, cmp.Or(network, "open"), cmp.Or(strings.Join(allowed, ","), "-"))
		}
		if s := g.Share; s != nil {
			row = append(row, fmt.Sprintf("%g", g.ShareWeight()), percent(s.Used), percent(s.Fair))
		} else if hasShares {
			row = append(row, "-", "-", "-")
		}
		rows = append(rows, row)
	}
	header := []string{"GROUP", "CPUS", "MEM", "DISK", "GPUS", "POOLS", "NETWORK", "ALLOWED"}
	if hasShares {
		header = append(header, "WEIGHT", "SHARE", "FAIR SHARE")
	}
	out.Table(header, rows)
	for _, g := range groups {
		if g.Project {
			out.Line("%s is a project of %s, and shares its secrets, configs and image names", g.ID, path.Dir(g.ID))
		}
		if g.LimitsEgress() {
			out.Line("Egress of %s: %s", g.ID, strings.Join(g.Egress, ","))
		}
		if g.Share != nil && g.Share.Waiting != nil {
			out.Line("Waiting in %s: %s", g.ID, describeWait(g.Share.Waiting))
		}
	}
}

func percent(share float64) string { return fmt.Sprintf("%.0f%%", 100*share) }

func describeWait(w *tenant.Wait) string {
	const maxNodes = 5
	var amounts []string
	for _, name := range tenant.Resources {
		if w.Resources[name] > 0 {
			amounts = append(amounts, fmt.Sprintf("%s:%.12g", name, w.Resources[name]))
		}
	}
	text := fmt.Sprintf("%s (%s)", output.Count(w.Tasks, "task"), strings.Join(amounts, ","))
	if w.ForQuota > 0 {
		text += fmt.Sprintf("; %d of them for the group's quota", w.ForQuota)
	}
	if len(w.HeldNodes) > 0 {
		text += "; held for the next: " + strings.Join(w.HeldNodes[:min(len(w.HeldNodes), maxNodes)], ", ")
	}
	if more := len(w.HeldNodes) - maxNodes; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}
