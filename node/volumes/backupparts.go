package volumes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"time"

	"muster/node/agent/volume"
	"muster/node/volumes/archive"
	"muster/node/volumes/backups"
)

// This file has the steps of a backup that apply to the further parts of its archive. See wire.Request.Parts.

// partOf returns the part to which the nth of a call's volumes belongs.
func (c *call) partOf(n int) archive.Part {
	for _, p := range c.Parts {
		if slices.Contains(p.Volumes, c.Volumes[n]) {
			return archive.Part{Service: p.Service, Index: p.Index}
		}
	}
	return archive.Part{Service: c.Service, Index: c.Index}
}

// lineageOf returns the lineage that stands for the volumes of a part.
func (c *call) lineageOf(service string, index int) string {
	var lineages []string
	for n, v := range c.volumes {
		if c.partOf(n) == (archive.Part{Service: service, Index: index}) {
			lineages = append(lineages, v.History.Lineage)
		}
	}
	return backups.CombineLineages(lineages)
}

// checkOneInstant rejects standby copies from different passes. The leader's records of them may be outdated.
func (c *call) checkOneInstant() error {
	differs := func(state volume.Copy) bool { return !state.Time.Equal(c.Time) }
	if len(c.Parts) > 0 && c.held != nil && slices.ContainsFunc(c.held.states, differs) {
		return errors.New("the standby copies of the writer's volumes are from different instants")
	}
	return nil
}

// finishBackup lists a stored archive among the backups of its further parts, and then deletes the expired backups.
// Failing at that is only a warning, because another attempt would write another copy.
func (c *call) finishBackup(ctx context.Context, to *place, first backups.Backup) (warning, _ error) {
	for _, part := range c.Parts {
		if part.Store == nil || to.name != "" {
			continue
		}
		b := backups.Backup{
			Service: part.Service, Index: part.Index, Time: first.Time, Lineage: c.lineageOf(part.Service, part.Index),
			Node: part.Store.Node, Manual: first.Manual, Archive: first.Name(),
		}
		own := &place{storage: to.storage, Store: part.Store, directory: to.directory}
		if err := own.putReference(ctx, b); err != nil {
			return nil, err
		}
		if to.Scheduled {
			warning = errors.Join(warning, own.prune(ctx, b))
		}
	}
	if to.Scheduled { // last, because references keep an archive
		warning = errors.Join(warning, to.prune(ctx, first))
	}
	if bucket, ok := to.storage.(bucketStorage); ok {
		warning = errors.Join(warning, bucket.CheckVersionsExpire(ctx))
	}
	return warning, nil
}

// avoidSharedArchive names a backup of one volume after a later second, if it would otherwise replace an archive that
// holds further volumes.
func (p *place) avoidSharedArchive(ctx context.Context, b backups.Backup) (backups.Backup, error) {
	// Credentials need not allow a listing, and may then report any error for a missing file. If the store is
	// unavailable, the write reports that.
	existing, err := p.Get(ctx, b.Name())
	if err != nil {
		return b, nil
	}
	existing.Close()

	ofGroup, err := p.List(ctx, backups.GroupPrefix(b.Service))
	if err != nil {
		return b, classify(fmt.Errorf("list the backups of group %s: %w", path.Dir(b.Service), err))
	}
	for backups.IsReferenced(b.Name(), ofGroup) {
		b.Time = b.Time.Add(time.Second)
	}
	return b, nil
}

func (p *place) putReference(ctx context.Context, b backups.Backup) error {
	if err := p.Put(ctx, b.Reference(), nil, func(out io.Writer) error {
		_, err := fmt.Fprintln(out, b.Archive)
		return err
	}); err != nil {
		return classify(fmt.Errorf("write %s: %w", p.locationOf(b.Reference()), err))
	}
	return nil
}

// deleteExpired deletes backups of one service. It keeps an archive as long as another volume has a backup in it.
func (p *place) deleteExpired(ctx context.Context, expired []backups.Backup) error {
	if len(expired) == 0 {
		return nil
	}
	ofGroup, err := p.List(ctx, backups.GroupPrefix(expired[0].Service))
	if err != nil {
		return fmt.Errorf("list the backups of group %s: %w", path.Dir(expired[0].Service), err)
	}

	for _, b := range expired {
		files := []string{b.Name()}
		switch {
		case b.Archive != "":
			files = []string{b.Reference()}
		case backups.IsReferenced(b.Name(), ofGroup):
			continue
		case b.Verified: // the checksum goes first, because no later listing would find it without its backup
			files = []string{b.Name() + backups.ChecksumSuffix, b.Name()}
		}
		for _, name := range files {
			if err := p.Delete(ctx, name); err != nil {
				return err
			}
		}
	}
	return nil
}
