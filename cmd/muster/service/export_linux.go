package service

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/cmd/muster/settings"
	"muster/isolate/volume/lineage"
	"muster/node/agent/checkpoint"
	"muster/node/agent/volume"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/marathon"
	"muster/node/volumes/archive"
	"muster/node/volumes/wire"
	"muster/offers/extension/generation"
)

func setUpExport(c *cobra.Command) {
	c.RunE = export
	settings.AddFlags(c, "dir")
	output.AddFlag(c)
}

func export(c *cobra.Command, args []string) error {
	service, volumes, err := findLocalVolumes(c, args[0])
	if err != nil {
		return err
	}
	var trees []archive.Tree
	allBlank := true
	for _, v := range volumes {
		h, err := lineage.Read(v.Dir)
		if err != nil && (v.WholeDisk || !errors.Is(err, lineage.ErrNoRecord)) {
			return fmt.Errorf("%s: %w: check that its disk is mounted", v.Dir, err)
		}
		if err := volume.CheckComplete(v.DataDir(), h.Generation); err != nil {
			return fmt.Errorf("%s: %w", v.Dir, err)
		}
		blank, err := volume.IsBlank(v.DataDir(), h.Generation)
		if err != nil {
			return err
		}
		allBlank = allBlank && blank && h.ID != "" // a directory without a history is no volume
		root, err := os.Open(v.DataDir())
		if err != nil {
			return err
		}
		defer root.Close()
		trees = append(trees, archive.Tree{Path: v.Target, Root: root, Lineage: h.Lineage})
	}
	if allBlank {
		return fmt.Errorf("%s: %w", args[0], volume.ErrBlank)
	}

	write := func(out io.Writer) error {
		err := archive.WriteIfUnchanged(c.Context(), out, archive.Manifest{Service: service, Time: time.Now()}, trees)
		if errors.Is(err, archive.ErrChanged) {
			return fmt.Errorf("%w: to stop all tasks of this node, stop its daemon and run `muster node purge --grace 30s`", err)
		}
		return err
	}
	if args[1] == "-" {
		return write(c.OutOrStdout())
	}
	if err := writeAtomically(args[1], write, &wire.Result{}); err != nil {
		return err
	}
	return output.Result(c, map[string]string{"location": args[1]}, "exported %s to %s", args[0], args[1])
}

// findLocalVolumes returns the volumes of the one instance that name selects.
func findLocalVolumes(c *cobra.Command, name string) (service string, _ []volume.Volume, _ error) {
	if dir, ok := strings.CutPrefix(name, nodeScheme); ok {
		return "", []volume.Volume{{Dir: dir, Target: "volume"}}, nil
	}
	cfg, err := settings.ReadSubset(c, "dir")
	if err != nil {
		return "", nil, err
	}
	state, err := checkpoint.Read(checkpoint.Dir(cfg.AgentDir()))
	if err != nil {
		return "", nil, fmt.Errorf("%w; give the volume's directory as node:/PATH instead", err)
	}
	all := map[string][]volume.Volume{}
	for _, r := range state.Converted {
		if id := placement.InstanceOf(r); id != "" && r.GetDisk().GetPersistence() != nil {
			all[id] = append(all[id], volume.FromResource(cfg.AgentDir(), r))
		}
	}
	var found, choices []string
	for _, id := range slices.Sorted(maps.Keys(all)) {
		short := shortID(marathon.VolumeSet{InstanceID: id})
		if name == id || name == short || definition.Path(name, "/") == placement.ServiceOf(id) {
			found = append(found, id)
		}
		choice := short + " of " + placement.ServiceOf(id)
		if h, err := lineage.Read(all[id][0].Dir); err == nil && h.Generation == generation.Fenced(h.Generation) {
			choice += " (not the live copy)"
		}
		choices = append(choices, choice)
	}
	if len(found) != 1 {
		return "", nil, fmt.Errorf("%q matches %d of this node's volumes, which are %q", name, len(found), choices)
	}
	return placement.ServiceOf(found[0]), all[found[0]], nil
}
