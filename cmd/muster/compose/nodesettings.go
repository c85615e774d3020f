package compose

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/allow"
	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/fleet/profile"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
)

// settingsOf returns the settings of a node, or nil if they cannot be read. The first call queries all nodes.
func (u *update) settingsOf(t target) *allow.Node {
	if u.settings == nil {
		u.settings = map[string]*allow.Node{}
		query := url.Values{"device": devicesOf(u.project.Units...)}
		var all apitypes.NodeResponses[profile.Report]
		err := u.nodes.GetJSON(u.cmd.Context(), cli.NodePath(profile.ReportPath, "*", query), &all)
		if err != nil && !cli.HasStatus(err, http.StatusForbidden) { // deployers are told which settings they need
			warnf(u.cmd, "cannot read the settings of the nodes: %v", err)
		}
		for _, r := range all.Nodes {
			u.settings[r.Node] = &allow.Node{Report: r}
		}
	}
	return u.settings[t.Name]
}

// isPrepared reports whether a node can run units without a new setting or more GPUs.
func (u *update) isPrepared(t target, units []*translate.Unit) bool {
	return !slices.ContainsFunc(units, func(unit *translate.Unit) bool {
		return float64(unit.GPUs) > t.gpus ||
			unit.Settings != nil && (u.settingsOf(t) == nil || u.settingsOf(t).Lacks(unit.Settings))
	})
}

// applyUnconfined applies seccomp:unconfined to the units whose nodes all allow it.
func (u *update) applyUnconfined() error {
	forbids := func(t target) bool {
		n := u.settingsOf(t)
		return n == nil || n.Lacks([]allow.Need{{Setting: allow.Unconfined, Value: "true"}})
	}
	u.input.Unconfined = map[string]bool{}
	for _, unit := range u.project.Units {
		if !unit.WantsUnconfined {
			continue
		}
		canRun := u.canRun(unit)
		nodes := slices.DeleteFunc(slices.Clone(u.targets), func(t target) bool { return !canRun(t) })
		if len(nodes) > 0 && !slices.ContainsFunc(nodes, forbids) {
			u.input.Unconfined[unit.ID] = true
		}
	}
	if len(u.input.Unconfined) == 0 {
		return nil
	}
	return u.translate()
}

// checkSettings reports the command that allows the project's host paths and privileges. That is an error if no node
// can start a new unit, or the replacement of a deployed service. Otherwise it is a warning, so that a service whose
// permissions were revoked does not block the updates of the others.
func (u *update) checkSettings() error {
	var names []string
	var unstartable []*translate.Unit // of the deployed units
	blocked := false
	for _, unit := range u.units {
		optional := u.planOptionalSettings(unit)
		if lacking, mayStart := u.planSettings(unit); lacking {
			_, deployed := u.input.Deployed[unit.ID]
			names, blocked = append(names, unit.Name), blocked || !mayStart && !deployed
			if !mayStart && deployed {
				unstartable = append(unstartable, unit)
			}
		} else if optional {
			names = append(names, unit.Name)
		}
	}
	if names == nil {
		return nil
	}
	replaced, err := u.replacedAmong(unstartable)
	if err != nil {
		return err
	}
	var nodes []*allow.Node
	for _, name := range sortedKeys(u.settings) {
		nodes = append(nodes, u.settings[name])
	}
	text := "the nodes do not allow the host paths or privileges of " + strings.Join(names, ", ")
	if len(replaced) > 0 {
		who := strings.Join(replaced, ", ")
		text = fmt.Sprintf("not updating the project, because %s could not start again: %s", who, text)
		blocked = true
	}
	var profiles []profile.Profile
	if err := u.nodes.GetJSON(u.cmd.Context(), profile.ProfilesPath, &profiles); err != nil {
		text += fmt.Sprintf(": ask an admin to run `muster compose up --dry-run`, which prints the command for that (%v)", err)
	} else {
		text += ". These can give containers root access to a node. To allow them, run this as an admin:\n  " +
			strings.Join(allow.Instructions(nodes, profiles), "\n  ")
	}
	if blocked {
		return errors.New(text)
	}
	u.warnInLines(text)
	return nil
}

// replacedAmong returns the names of those deployed units whose containers the update replaces.
func (u *update) replacedAmong(units []*translate.Unit) (names []string, err error) {
	if len(units) == 0 {
		return nil, nil
	}
	ids, err := u.restarting()
	for _, unit := range units {
		if slices.Contains(ids, unit.ID) {
			names = append(names, unit.Name)
		}
	}
	return names, err
}

// warnInLines prints a warning whose line breaks must not be escaped.
func (u *update) warnInLines(text string) {
	lines := strings.Split(text, "\n")
	warnf(u.cmd, "%s", lines[0])
	for _, line := range lines[1:] {
		output.Notef(u.cmd, "%s", line)
	}
}

// planSettings adds a unit's needs to the nodes that may run it.
func (u *update) planSettings(unit *translate.Unit) (lacking, mayStart bool) {
	if unit.Settings == nil {
		return false, false
	}
	matches := placement.Matcher(&definition.App{Constraints: unit.Constraints, Pools: unit.Pools})
	candidates, absent := u.selectByDevices(devicesOf(unit), func(n *placement.Node) bool {
		return matches(n) && (unit.Node == "" || unit.Node == n.Host)
	})
	if absent {
		u.warnOnce(fmt.Sprintf("services.%s.devices: none of its nodes has %s: the service cannot start until one does",
			unit.Name, strings.Join(devicesOf(unit), " and ")))
	}
	canRun := u.canRun(unit) // the settings of a node without the unit's volumes do not help
	for _, t := range candidates {
		permits := true
		switch n := u.settingsOf(t); {
		case n == nil:
			for _, need := range unit.Settings {
				u.warnOnce(fmt.Sprintf("services.%s: the service starts only on nodes whose setting %s has %s",
					unit.Name, need.Setting, need.Value))
			}
		case n.Lacks(unit.Settings):
			n.Add(unit.Settings)
			lacking, permits = true, n.HasExceptions()
		}
		mayStart = mayStart || permits && canRun(t)
	}
	return lacking, mayStart
}

// planOptionalSettings plans the settings without which a unit starts, but differs from Docker.
func (u *update) planOptionalSettings(unit *translate.Unit) (lacking bool) {
	plan := func(t target, setting string) (allowed bool) {
		n, needs := u.settingsOf(t), []allow.Need{{Setting: setting, Value: "true"}}
		if n == nil || !n.Lacks(needs) {
			return n != nil
		}
		n.Add(needs)
		lacking = true
		return false
	}
	for _, t := range u.targets {
		if unit.WantsUnconfined && u.canRun(unit)(t) {
			plan(t, allow.Unconfined)
		}
		if unit.PublishesSSH && unit.Name != u.oneOff && !plan(t, allow.SSHPort) {
			u.warnOnce(fmt.Sprintf("services.%s.ports: port 22 opens only on nodes that have the setting %s, and no SSH "+
				"server on that port: otherwise publish another one, such as 10022", unit.Name, allow.SSHPort))
		}
	}
	return lacking
}
