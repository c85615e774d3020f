package compose

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"

	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/resolve"
	"muster/isolate/image/format"
)

// runsOn reports whether a node can run a platform as Compose files write it, such as linux/arm/v7 or x86_64.
func runsOn(platform, nodeArchitecture string) bool {
	architecture, _, _ := strings.Cut(strings.TrimPrefix(strings.ToLower(platform), "linux/"), "/")
	image := "linux/" + translate.NormalizeArchitecture(architecture)
	return slices.Contains(format.NodeArchitectures([]string{image}), nodeArchitecture)
}

// applyPlatforms keeps each unit with the key platform on the nodes that can run that platform.
func (u *update) applyPlatforms() error {
	if !slices.ContainsFunc(u.project.Units, func(unit *translate.Unit) bool { return unit.Platform != "" }) {
		return nil
	}
	// Nodes that are down count too, so that an outage does not change the definitions.
	view, err := resolve.Nodes(u.cmd.Context(), u.nodes)
	if err != nil {
		return err
	}
	var architectures []string
	for _, n := range view.Nodes {
		if !n.NoTasks && n.Architecture != "" && !slices.Contains(architectures, n.Architecture) {
			architectures = append(architectures, n.Architecture)
		}
	}
	slices.Sort(architectures)

	for _, unit := range u.project.Units {
		u.applyPlatform(unit, architectures)
	}
	return nil
}

// applyPlatform adds a constraint only if the nodes have several architectures. If none of them suits the platform, the
// image may still have a variant for the nodes: many files name the platform of their author's laptop.
func (u *update) applyPlatform(unit *translate.Unit, architectures []string) {
	if unit.Platform == "" || len(architectures) == 0 {
		return
	}
	at := slices.IndexFunc(architectures, func(a string) bool { return runsOn(unit.Platform, a) })
	if at < 0 {
		if !slices.ContainsFunc(u.project.Builds, func(b *translate.Build) bool { return b.Units[0] == unit }) {
			u.warnOnce(fmt.Sprintf("%s: platform is %s, but the nodes are %s: using the image for the nodes' architecture",
				unit.Name, unit.Platform, strings.Join(architectures, " and ")))
		}
		return // buildPlatform rejects a build
	}
	if len(architectures) > 1 {
		unit.RequireArchitecture(architectures[at])
	}
}

// loadBuildTargets reads what buildPlatform needs, for a command that does not call prepareUpdate.
func (u *update) loadBuildTargets() error {
	targets, err := fetchTargets(u.cmd.Context(), u.nodes)
	if err != nil {
		return err
	}
	current, err := fetchDeployed(u.cmd.Context(), u.nodes, u.project.Name)
	if err != nil {
		return err
	}
	u.targets = targets
	u.current = current
	u.inventory = &inventory{} // finding the volumes may query every node
	return nil
}

// buildPlatform returns the platform to build an image for, or "" for the builder's default. A pushed image has only
// one. It prefers the nodes on which the units run now, then the most nodes, and then the builder's architecture.
func (u *update) buildPlatform(b *translate.Build, native string) (string, error) {
	nodes, inUse := u.countArchitectures(b.Units)
	_, anyUnknown := nodes[""]
	delete(nodes, "")
	architectures := slices.Sorted(maps.Keys(nodes))
	isNative := map[string]int{native: 1}
	slices.SortStableFunc(architectures, func(x, y string) int {
		return cmp.Or(inUse[y]-inUse[x], nodes[y]-nodes[x], isNative[y]-isNative[x])
	})

	for _, architecture := range architectures {
		if len(b.Platforms) == 0 {
			return "linux/" + architecture, nil
		}
		if at := slices.Index(b.Platforms, "linux/"+architecture); at >= 0 {
			return b.Platforms[at], nil
		}
		if at := slices.IndexFunc(b.Platforms, func(p string) bool { return runsOn(p, architecture) }); at >= 0 {
			return b.Platforms[at], nil
		}
	}
	if len(b.Platforms) == 0 {
		return "", nil
	}
	if anyUnknown || len(architectures) == 0 {
		return b.Platforms[0], nil
	}
	return "", fmt.Errorf("the image would be for %s, but the nodes that may run it are %s: set platform or "+
		"build.platforms to linux/%s, or remove them", strings.Join(b.Platforms, " or "),
		strings.Join(architectures, " and "), architectures[0])
}

// countArchitectures counts the nodes that may run the units, and those that run them now, by architecture. A node that
// may run several of the units counts several times.
func (u *update) countArchitectures(units []*translate.Unit) (nodes, inUse map[string]int) {
	nodes = map[string]int{}
	inUse = map[string]int{}
	if len(u.targets) == 0 {
		return nodes, inUse
	}
	for _, unit := range units {
		hosts := map[string]bool{}
		if a := u.current.service(unit.ID); a != nil {
			for _, task := range *a.Tasks {
				hosts[task.Host] = true
			}
		}

		canRun := u.canRun(unit)
		for _, t := range u.targets {
			if !canRun(t) || (unit.Node != "" && unit.Node != t.properties.Host) {
				continue
			}
			nodes[t.Architecture]++
			if hosts[t.properties.Host] {
				inUse[t.Architecture]++
			}
		}
	}
	return nodes, inUse
}

// builderArchitecture returns the architecture of Docker's or Podman's engine, which may be on another machine. It
// returns "" if the engine does not report it, and each build then names its platform.
func builderArchitecture(ctx context.Context, tool string) string {
	args := []string{"version", "--format={{.Server.Arch}}"}
	if tool == "podman" {
		args = []string{"info", "--format={{.Host.Arch}}"}
	}
	out, err := exec.CommandContext(ctx, tool, args...).Output()
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(out))
}
