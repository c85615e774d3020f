package volume

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"muster/isolate/lib/durable"
	"muster/isolate/lib/mountpoint"
	"muster/isolate/volume/lineage"
	"muster/node/agent/trash"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// RecordsFile is the file in the work directory in which a Store persists its records.
const RecordsFile = "volumes.json"

var errSuspended = errors.New("the node is suspended: see `muster status`")

// Config configures a Store.
type Config struct {
	WorkDir   string       // the agent's work directory
	GroupDir  string       // the directory of the group volumes [group-volumes in WorkDir]
	Node      string       // the node's name, for the commands that error messages suggest
	Resources resource.Set // the agent's configured resources, which include its disks
	Volumes   []Volume     // the volumes that exist, including those that are being destroyed
	Fstab     string       // consulted for disks that have no record yet [/etc/fstab]
	OnCreate  func(Volume) // called before Create succeeds; may be nil
	Suspended bool         // the Store has no volumes or disks, and neither reads nor writes its records
	Log       *slog.Logger

	ApplyQuota func(Volume) // puts an empty volume under its quota; may be nil
}

// Store creates, verifies and destroys the persistent volumes of one agent. It is safe for concurrent use. Its
// methods block on disk I/O, but a disk that hangs does not delay calls about volumes on other disks.
type Store struct {
	Trash *trash.Trash
	// DetachCopy, if set, is called before a volume gets its first task or is destroyed. It stops the volume's passes and
	// its restore until release is called, and finishes a pass that is partly applied.
	DetachCopy func(v Volume, destroy bool) (release func())

	cfg      Config
	stamping sync.Mutex // serializes the first lookups of group volumes
	saving   sync.Mutex // serializes writes of RecordsFile

	arranging sync.Mutex // serializes the changes to copies of group volumes
	preparing sync.Mutex // serializes prepareGroupVolume; taken after arranging

	mu      sync.Mutex        // guards the fields below; never held during I/O
	volumes map[string]*entry // volumes by directory
	disks   map[string]error  // the result of each disk's last check, by directory
	records records
	dirty   bool // the records in memory have changed since RecordsFile was written
}

// records is the content of RecordsFile.
type records struct {
	Volumes   map[string]identity       `json:"volumes"`          // by Volume.name
	Histories map[string]lineage.Record `json:"histories"`        // by Volume.name
	Groups    map[string]lineage.Record `json:"groups,omitempty"` // by Store.groupKey
	// Disks maps each disk's directory to its mount point. The value is "" if the disk is a plain directory.
	Disks map[string]string `json:"disks"`
	// BinSuffix follows binPrefix. It does not change after Open.
	BinSuffix string `json:"bin_suffix"`
	// Placeholders has the keys of the group volumes that VisitGroupVolume has created, and no service has written to.
	Placeholders map[string]bool `json:"placeholders,omitempty"`
	// Certain has the keys of the Placeholders that were not recorded by 0.7.0. See isPlaceholder.
	Certain map[string]bool `json:"certain_placeholders,omitempty"`
}

type entry struct {
	Volume
	busy    sync.Mutex // serializes work on the volume's directory
	emptied bool       // Destroy has begun on a MOUNT disk, whose root still passes verification; guarded by busy
	problem error      // the result of the last verification; guarded by Store.mu
}

// Open returns a Store with the records that earlier daemons saved. A volume without a record gets one when it is first
// verified, because its disk may be absent until then.
func Open(cfg Config) (*Store, error) {
	cfg.Fstab = cmp.Or(cfg.Fstab, "/etc/fstab")
	cfg.GroupDir = cmp.Or(cfg.GroupDir, filepath.Join(cfg.WorkDir, "group-volumes"))
	var saved records
	var err error
	if cfg.Suspended {
		cfg.Resources = resource.Set{}
	} else if saved, err = readRecords(filepath.Join(cfg.WorkDir, RecordsFile)); err == nil && saved.BinSuffix == "" {
		saved.BinSuffix, err = readBinSuffix(cfg.WorkDir)
	}
	if err != nil {
		return nil, err
	}
	s := &Store{
		cfg: cfg, volumes: map[string]*entry{}, disks: map[string]error{},
		records: records{
			Volumes: map[string]identity{}, Histories: map[string]lineage.Record{}, Disks: map[string]string{},
			Groups: map[string]lineage.Record{}, Placeholders: map[string]bool{}, Certain: map[string]bool{},
		},
	}
	maps.Copy(s.records.Groups, saved.Groups)
	maps.Copy(s.records.Placeholders, saved.Placeholders)
	maps.Copy(s.records.Certain, saved.Certain)
	s.Trash = trash.New(cfg.Log)
	s.records.BinSuffix, s.dirty = cmp.Or(saved.BinSuffix, rand.Text()), saved.BinSuffix == ""
	for _, v := range cfg.Volumes {
		s.track(v)
		if id, ok := saved.Volumes[v.name()]; ok {
			s.records.Volumes[v.name()] = id
		}
		if h, ok := saved.Histories[v.name()]; ok {
			s.records.Histories[v.name()] = h
		}
	}
	if err := s.checkNewMountDisks(saved); err != nil {
		return nil, err
	}
	for _, disk := range Disks(cfg.WorkDir, cfg.Resources) {
		s.disks[disk] = nil
	}
	for disk := range s.disks {
		if mountPoint, ok := saved.Disks[disk]; ok {
			s.records.Disks[disk] = mountPoint
		}
	}
	return s, nil
}

// checkNewMountDisks returns an error if a newly configured MOUNT disk does not exist, which suggests a typo in the
// settings. A disk that was used before is allowed to be missing. Its volume is then unavailable, but the daemon must
// still start.
func (s *Store) checkNewMountDisks(saved records) error {
	for _, r := range s.cfg.Resources.Proto() {
		source := r.GetDisk().GetSource()
		if source.GetType() != mesos.Resource_DiskInfo_Source_MOUNT {
			continue
		}
		root := mountRoot(source)
		if _, seen := saved.Disks[root]; seen || s.volumes[root] != nil {
			continue
		}
		if info, err := os.Stat(root); err != nil || !info.IsDir() {
			return fmt.Errorf("resources: disk.source.mount.root %q is not the absolute path of a directory", root)
		}
	}
	return nil
}

func readRecords(path string) (records, error) {
	var r records
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	if err != nil {
		return r, fmt.Errorf("failed to read %s (if it is damaged, mount all disks and delete it): %w", path, err)
	}
	return r, nil
}

// save persists the records if they have changed.
func (s *Store) save() error {
	if s.cfg.Suspended {
		return errSuspended
	}
	s.saving.Lock()
	defer s.saving.Unlock()
	s.mu.Lock()
	if !s.dirty {
		s.mu.Unlock()
		return nil
	}
	snapshot := records{
		maps.Clone(s.records.Volumes), maps.Clone(s.records.Histories), maps.Clone(s.records.Groups),
		maps.Clone(s.records.Disks), s.records.BinSuffix, maps.Clone(s.records.Placeholders),
		maps.Clone(s.records.Certain),
	}
	s.dirty = false
	s.mu.Unlock()

	text, err := json.Marshal(snapshot)
	if err == nil {
		err = durable.WriteWithCopy(filepath.Join(s.cfg.WorkDir, RecordsFile), text, 0o600)
	}
	if err != nil {
		s.mu.Lock()
		s.dirty = true
		s.mu.Unlock()
		return fmt.Errorf("failed to record volume identities: %w", err)
	}
	return nil
}

// saveOrWarn is like save, but only logs a failure. It is for callers that must not fail because of a full disk. The
// next Check retries.
func (s *Store) saveOrWarn() {
	if err := s.save(); err != nil {
		s.cfg.Log.Warn("failed to save volume records; will retry", "err", err)
	}
}

// track returns the Store's entry for a volume, and adds an entry if there is none.
func (s *Store) track(v Volume) *entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.volumes[v.Dir]; e == nil || e.Key != v.Key {
		s.volumes[v.Dir] = &entry{Volume: v}
	}
	if _, ok := s.disks[v.Disk]; !ok {
		s.disks[v.Disk] = nil
	}
	return s.volumes[v.Dir]
}

// DropRecord drops the record of a volume that was destroyed or whose creation failed. It does no I/O.
func (s *Store) DropRecord(v Volume) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.volumes[v.Dir]; e != nil && e.Key == v.Key {
		delete(s.volumes, v.Dir)
		delete(s.records.Volumes, v.name())
		delete(s.records.Histories, v.name())
	}
}

// restamp gives a volume's directory a new identity and records that identity.
func (s *Store) restamp(v Volume) error {
	id, err := stamp(v.Dir)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.records.Volumes[v.name()], s.dirty = id, true
	return nil
}

// Create creates the directory of a new volume and records its identity, durably. It is idempotent.
func (s *Store) Create(v Volume) error {
	if v.Dir == s.binIn(filepath.Dir(v.Dir)) { // a task on a MOUNT disk may have seen the name
		return fmt.Errorf("cannot create volume %s: the trash has this name", v.ID())
	}
	if err := s.checkDisk(v.Disk); err != nil {
		return fmt.Errorf("cannot create volume %s: %w", v.ID(), s.withAdvice(err, v.Disk))
	}
	if err := v.makeDirectory(); err != nil {
		return err
	}
	if _, err := s.checkUnclaimed(v); err != nil {
		return fmt.Errorf("cannot create volume %s: %w", v.ID(), err)
	}
	if err := errors.Join(s.hideTrash(v), s.releaseBin(v), clearCopy(v.Dir)); err != nil {
		return fmt.Errorf("cannot create volume %s: %w", v.ID(), err)
	}
	if err := s.restamp(v); err != nil {
		return fmt.Errorf("cannot create volume %s: %w", v.ID(), err)
	}
	if err := s.writeHistory(v, v.firstHistory()); err != nil {
		return fmt.Errorf("cannot create volume %s: %w", v.ID(), err)
	}
	s.track(v)
	if err := s.save(); err != nil {
		return err
	}
	if s.cfg.OnCreate != nil {
		s.cfg.OnCreate(v)
	}
	return nil
}

// CheckDestroy returns an error if Destroy would refuse to delete the volume.
func (s *Store) CheckDestroy(v Volume) error {
	e := s.track(v)
	e.busy.Lock()
	defer e.busy.Unlock()
	if err := s.checkDestroy(e); err != nil {
		return err
	}
	return s.checkRelease(v)
}

func (s *Store) checkDestroy(e *entry) error {
	err := s.verify(e)
	if err == nil || errors.Is(err, errMissing) && !e.WholeDisk { // the volume's disk is mounted, and nothing is left to delete
		return nil
	}
	return fmt.Errorf("nothing was deleted: %w", err)
}

// ErrUnknown is returned by Accept if the agent has no such volume or disk.
var ErrUnknown = errors.New("no such volume or disk")

// Accept records the directory that is now at the path of a volume or disk as the correct directory. An operator uses
// this after restoring or moving the data. name is a volume's ID, or the directory of a volume or disk. Accept returns
// the directory.
func (s *Store) Accept(name string) (string, error) {
	if s.cfg.Suspended {
		return "", errSuspended
	}
	if key, err := filepath.Rel(s.cfg.GroupDir, name); err == nil && strings.HasPrefix(key, "_") {
		s.setPlaceholder(groupLocation(key), false)
		if err := s.recordGroupVolume(groupLocation(key)); err != nil {
			return name, err
		}
		return name, s.save()
	}
	e, disk, err := s.find(name)
	if err != nil {
		return "", err
	}
	mountPoint, err := mountpoint.Of(disk, s.cfg.WorkDir)
	if err != nil {
		return "", err
	}
	dir := disk
	if e != nil {
		e.busy.Lock()
		defer e.busy.Unlock()
		dir = e.Dir
		if info, err := os.Stat(dir); err != nil || !info.IsDir() {
			return "", fmt.Errorf("%s is not a directory: restore it, or create it to start with an empty volume", dir)
		}
		if err := e.acceptLayout(); err != nil {
			return "", err
		}
		if err := s.acceptHistory(e.Volume); err != nil {
			return "", err
		}
		if err := s.restamp(e.Volume); err != nil {
			return "", err
		}
	}
	s.recordDisk(disk, mountPoint)
	return dir, s.save()
}

// find looks up a volume or disk by name. For a volume, it also returns the volume's disk.
func (s *Store) find(name string) (*entry, string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	path := filepath.Clean(name)
	var dirs []string
	for dir, e := range s.volumes {
		if dir == path || e.ID() == name {
			dirs = append(dirs, dir)
		}
	}
	_, isDisk := s.disks[path]
	switch {
	case len(dirs) == 1:
		return s.volumes[dirs[0]], s.volumes[dirs[0]].Disk, nil
	case len(dirs) > 1:
		slices.Sort(dirs)
		return nil, "", fmt.Errorf("several roles have a volume %q: name one of the directories %q", name, dirs)
	case isDisk:
		return nil, path, nil
	}
	return nil, "", fmt.Errorf("%w: %q", ErrUnknown, name)
}
