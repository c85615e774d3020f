package restore

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/storage"
	"muster/node/volumes/backups"
)

const (
	db  = "/shop/db"
	wal = "/shop/@wal"
)

// writerCatalog has a running service with a persistent volume and a group volume. Both have backups in /backups.
type writerCatalog struct{ keys map[string]string }

func (c writerCatalog) App(id string) *definition.App {
	return &definition.App{ID: id, Backup: &definition.Backup{To: "/backups", KeySecret: c.keys[id]}}
}

func (writerCatalog) PlainNames(text string) string            { return text }
func (writerCatalog) WriterVolumeIDs(string) []string          { return []string{db, wal} }
func (writerCatalog) VolumeID(name string) string              { return name }
func (writerCatalog) IndexOf(string, *int) (int, error)        { return 0, nil }
func (writerCatalog) IndexOnHost(string, string) (*int, error) { return new(0), nil }
func (writerCatalog) BackupQuery(string, int) backups.Query    { return backups.Query{} }

func (writerCatalog) AffectedVolumes(storage.MoveRequest) ([]storage.VolumeSet, error) {
	return nil, nil
}

func (writerCatalog) RestoreSet(string, *int) ([]storage.RestorePart, error) {
	return []storage.RestorePart{{Service: db}, {Service: wal}}, nil
}

func (c writerCatalog) RestoreTargets(id string, index *int) ([]storage.RestorePart, error) {
	return c.RestoreSet(id, index)
}

func (writerCatalog) RestoreOmission(r storage.MoveRequest) (storage.Omission, error) {
	if len(r.Parts) == 2 {
		return storage.Omission{}, nil
	}
	return storage.Omission{Volumes: []string{wal}, AtRisk: []string{db}}, nil
}

// denial rejects one kind of check, or the use of one volume. The zero value permits everything.
type denial string

func (d denial) check(name string) error {
	if string(d) == name {
		return errors.New("denied: " + name)
	}
	return nil
}

func (d denial) MayUse(_, id string) error                      { return d.check(id) }
func (d denial) MayRead(*definition.App, string, string) error  { return d.check("location") }
func (d denial) MayDecrypt(*definition.App, string, bool) error { return d.check("decryption") }
func (d denial) CheckCredentials(_, _, _, _ string) error       { return d.check("credentials") }
func (d denial) CheckKey(_, _, _ string) error                  { return d.check("key") }

func backupOn(service string, day int) backups.Backup {
	return backups.Backup{Service: service, Time: time.Date(2026, 1, day, 0, 0, 0, 0, time.UTC), Verified: true}
}

const wholeArchive = "/elsewhere/whole.tar.zst"

// planWithFetches returns the final decision, and what it has needed. The backup of wal on day 2 has failed.
func planWithFetches(r Request) (_ Decision, needs []string, _ error) {
	stored := map[string][]backups.Backup{db: {backupOn(db, 1), backupOn(db, 2)}, wal: {backupOn(wal, 1)}}
	var fetched Listings
	for {
		d, err := Plan(r, writerCatalog{}, fetched)
		if d.Need == nil {
			return d, needs, err
		}
		if directory := d.Need.Directory; directory != nil {
			needs = append(needs, directory.Service)
			fetched.AddDirectory(*directory, stored[directory.Service])
			continue
		}

		needs = append(needs, "manifest")
		m := Manifest{Parts: []backups.Part{{Service: db}}, Location: d.Need.Archive.Location}
		if m.Location == wholeArchive {
			m.Parts = append(m.Parts, backups.Part{Service: wal})
		}
		fetched.AddManifest(*d.Need.Archive, m)
	}
}

func TestPlanFetchesOnlyWhatItsSourceNeeds(t *testing.T) {
	dayOne := func(directory string) []string {
		return []string{directory + backupOn(db, 1).Name(), directory + backupOn(wal, 1).Name()}
	}
	for _, c := range []struct {
		from            string
		needs, archives []string
	}{
		{"", nil, []string{"/backups", "/backups"}},
		{wholeArchive, []string{"manifest"}, []string{wholeArchive, wholeArchive}},
		{backupOn(db, 1).Name(), []string{"manifest", db, wal}, dayOne("/backups/")},
		{"/copied", []string{db, "manifest", wal}, dayOne("/copied/")},
	} {
		d, needs, err := planWithFetches(Request{Service: db, From: c.from, Access: denial("")})
		var archives []string
		for _, p := range d.Move.Parts {
			archives = append(archives, p.Archive)
		}
		if err != nil || !slices.Equal(needs, c.needs) || !slices.Equal(archives, c.archives) || len(d.Warnings) > 0 {
			t.Errorf("from %q: got %q after fetching %q (%v, %q), want %q after %q",
				c.from, archives, needs, err, d.Warnings, c.archives, c.needs)
		}
	}
}

func TestPlanMixesInstantsOnlyOnRequest(t *testing.T) {
	for _, from := range []string{backupOn(db, 2).Name(), "/other.tar.zst"} {
		r := Request{Service: db, From: from, Access: denial("")}
		if _, _, err := planWithFetches(r); !strings.Contains(fmt.Sprint(err), "--single-volume") {
			t.Errorf("from %s: got %v, want a rejection", from, err)
		}

		r.SingleVolume = true
		d, _, err := planWithFetches(r)
		if err != nil || d.Move.Parts != nil || !strings.HasSuffix(d.Move.Archive, from) || len(d.Warnings) != 1 {
			t.Errorf("from %s with SingleVolume: got %+v, %v, want that archive and a warning", from, d, err)
		}
	}
}

func TestPlanAppliesEveryAccessCheck(t *testing.T) {
	for from, checks := range map[string][]string{
		"":           {db, wal, "location", "decryption"},
		wholeArchive: {db, wal, "credentials", "key"},
	} {
		for _, check := range checks {
			_, _, err := planWithFetches(Request{Service: db, From: from, Access: denial(check)})
			if !strings.Contains(fmt.Sprint(err), "denied: "+check) {
				t.Errorf("from %q: got %v, want the denial of %s", from, err, check)
			}
		}
	}
}

func TestArchiveIsEncryptedIfAnyPartHasAKey(t *testing.T) {
	c := writerCatalog{keys: map[string]string{db: "key"}}
	if got := KeySecretOf(keyOwnerOf(c, []string{wal, db})); got != "key" {
		t.Errorf("got the key %q", got)
	}
}
