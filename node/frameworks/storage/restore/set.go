package restore

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/storage"
	"muster/node/volumes/backups"
)

// A restoreSet has the volumes that are restored from one instant: see Catalog.RestoreSet. This file matches their
// backups by time, which is necessary if each has its own archive.
//
// Each move stores the full name of its backup, so a later leader restores the same instant.
type restoreSet []restoredVolume

type restoredVolume struct {
	storage.RestorePart
	name  string        // as users know it
	place string        // its backup.to
	query backups.Query // for its backups of any lineage
}

func readSet(c Catalog, service string, index *int) (set restoreSet, _ error) {
	parts, err := c.RestoreSet(service, index)
	for _, p := range parts {
		set = append(set, restoredVolume{
			RestorePart: p,
			name:        c.PlainNames(p.Service),
			place:       c.App(p.Service).Backup.To,
			query:       backups.Query{Index: p.Index, Node: c.BackupQuery(p.Service, p.Index).Node},
		})
	}
	return set, err
}

// locate returns the location of a backup that a request gives by its name only, and any other text unchanged. named is
// the definition of the service or volume in the request, or nil.
func (set restoreSet) locate(named *definition.App, from string) string {
	if strings.Contains(from, "/") || !backups.IsArchive(from) {
		return from
	}
	if v, _ := set.ownerOf(from); v != nil {
		return joinLocation(v.place, from)
	}
	if backup := cmp.Or(named, &definition.App{}).Backup; backup != nil {
		return joinLocation(backup.To, from)
	}
	return from
}

// chooseBackups returns the source of each volume. It returns nil if the request names an archive of anything else.
func (set restoreSet) chooseBackups(r Request, fetched Listings) ([]storage.RestorePart, error) {
	if len(set) == 0 {
		return nil, nil
	}
	directory, file := r.From, ""
	if backups.IsArchive(r.From) {
		directory, file = path.Split(r.From)
		directory = strings.TrimSuffix(directory, "/")
	}
	if r.From == "" {
		directory = set[0].place
	}
	scheduled := set.setDirectory(directory, r.Secret)

	var err error
	switch owner, named := set.ownerOf(file); {
	case owner != nil:
		err = set.chooseInstant(owner, named, r, fetched)
	case file != "":
		return nil, nil
	case !scheduled && len(set) > 1: // otherwise the worker chooses the latest backup of the live data
		err = set.chooseLatest(fetched)
	}
	if err != nil {
		return nil, err
	}
	var parts []storage.RestorePart
	for _, v := range set {
		parts = append(parts, v.RestorePart)
	}
	return parts, nil
}

// setDirectory makes all volumes read from a directory. If that is the backup.to of one of them, it reports so, and
// each volume reads from its own.
func (set restoreSet) setDirectory(directory, secret string) (scheduled bool) {
	isOwn := func(v restoredVolume) bool { return path.Clean(v.place) == path.Clean(directory) }
	scheduled = slices.ContainsFunc(set, isOwn)
	for n, v := range set {
		if !scheduled {
			set[n].Archive = directory
		}
		if !scheduled || isOwn(v) {
			set[n].Secret = secret
		}
	}
	return scheduled
}

// ownerOf returns the volume that has a backup with the given file name, or nil. The backup of a global service may be
// that of another node.
func (set restoreSet) ownerOf(file string) (*restoredVolume, backups.Backup) {
	for n, v := range set {
		b, ok := backups.Parse(v.Service, file)
		if ok && (b.Index == v.Index || b.Node != "" && v.query.Node != "") {
			return &set[n], b
		}
	}
	return nil, backups.Backup{}
}

// chooseInstant gives each volume its backup of the same instant as the named one.
func (set restoreSet) chooseInstant(owner *restoredVolume, named backups.Backup, r Request, fetched Listings) error {
	if len(set) == 1 {
		owner.Archive = r.From
		return nil
	}
	all, err := owner.list(fetched)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(all, func(b backups.Backup) bool { return b.Name() == named.Name() }) {
		return invalid("/from", "%s was not found: see `muster volume show %s`", r.From, owner.name)
	}
	owner.Archive = r.From

	for n := range set {
		v := &set[n]
		if v == owner {
			continue
		}
		if all, err = v.list(fetched); err != nil {
			return err
		}
		if v.query.Node != "" && named.Node != "" {
			v.query.Node = named.Node
		}
		b, err := backups.At(all, v.query, named)
		if err != nil {
			problem := "no backup"
			if errors.Is(err, backups.ErrAmbiguous) {
				problem = "backups of different data"
			}
			return invalid("/from", "%s has the same writer as %s, but %s from %s in %s. Nothing was changed. "+
				"Choose another backup from `muster volume show %[2]s`. To restore only %[2]s, although its data will not "+
				"match, run %[6]s",
				v.name, owner.name, problem, named.Time.Format(time.RFC3339), v.directory(), owner.singleVolumeCommand(r))
		}
		v.Archive = joinLocation(v.directory(), b.File())
	}
	return nil
}

// chooseLatest gives each volume its backup of the latest instant that all have.
func (set restoreSet) chooseLatest(fetched Listings) error {
	var listings []backups.Listing
	var names []string
	for _, v := range set {
		all, err := v.list(fetched)
		if err != nil {
			return err
		}
		listings = append(listings, backups.Listing{Backups: all, Query: v.query})
		names = append(names, v.name)
	}
	latest := backups.LatestCommon(listings)
	if latest == nil {
		return invalid("/from", "%s have the same writer, but %s has no latest backup of them from one instant. "+
			"Nothing was changed. Give the full name of a backup, or restore each volume with --single-volume",
			storage.JoinVolumeNames(names), set[0].directory())
	}
	for n, b := range latest {
		set[n].Archive = joinLocation(set[n].directory(), b.File())
	}
	return nil
}

// list returns the volume's backups in the directory in its Archive, or else in its backup.to, oldest first.
func (v restoredVolume) list(fetched Listings) ([]backups.Backup, error) {
	return fetched.directory(Directory{Service: v.Service, Location: v.Archive, Secret: v.Secret})
}

// directory returns where the volume's backups are, until one has been chosen.
func (v restoredVolume) directory() string {
	if v.Archive != "" {
		return strings.TrimSuffix(v.Archive, "/")
	}
	return v.place
}

// singleVolumeCommand returns the command that restores only this volume from the backup in a request.
func (v restoredVolume) singleVolumeCommand(r Request) string {
	from := r.From
	if !strings.HasPrefix(from, definition.S3Scheme) {
		from = "node:" + from
	}
	command := fmt.Sprintf("muster volume restore %s %s --index %d --single-volume", v.name, from, v.Index)
	if r.Secret != "" {
		command += " --secret " + r.Secret
	}
	if r.KeySecret != "" {
		command += " --key-secret " + r.KeySecret
	}
	return "`" + command + "`"
}
