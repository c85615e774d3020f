package volumes

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"muster/node/agent/volume"
	"muster/node/volumes/mirror"
	"muster/node/volumes/wire"
)

// copySet is the standby copy of the volumes that one pass carries, or of some of them. Its user holds their lock in
// Server.standby.
type copySet struct {
	server   *Server
	volumes  []volume.Volume
	paths    []string // by which users know the volumes
	states   []volume.Copy
	replicas []*mirror.Replica

	interrupted *os.File // the journal from which a pass resumes, if any
}

// openCopy fails if a task has had one of the volumes. If keepReserve is set, writes stop at the disk's reserve.
func (s *Server) openCopy(names []wire.Volume, keepReserve bool) (*copySet, error) {
	set := &copySet{server: s}
	for _, name := range names {
		if err := set.add(name, keepReserve); err != nil {
			set.close()
			return nil, err
		}
	}
	return set, nil
}

func (set *copySet) add(name wire.Volume, keepReserve bool) error {
	v, err := set.server.cfg.Agent.Volume(name.Role, name.ID)
	if err != nil {
		return err
	}
	if v.History.Generation > 0 {
		return outdatedVolume(name.ID,
			fmt.Errorf("volume %s may hold a task's data, so it is not a standby copy", name.ID))
	}
	state, err := volume.ReadCopy(v.Dir)
	if err != nil {
		return err
	}
	root, err := openDirectory(v.Dir)
	if err != nil {
		return err
	}
	r := &mirror.Replica{Root: root, Admit: guardHost(v), Cost: state.Cost}
	r.Digests = mirror.Digests{Metadata: state.Digest, Content: state.Content}
	r.CheckSpace = func(bytes int64) error {
		if v.WholeDisk || !keepReserve { // no other task uses a whole disk
			return nil
		}
		return set.server.checkHeadroom(v.Disk, bytes)
	}
	set.volumes, set.states, set.replicas = append(set.volumes, v), append(set.states, state), append(set.replicas, r)
	set.paths = append(set.paths, name.Path)
	return nil
}

func (set *copySet) closeInterrupted() {
	if set.interrupted != nil {
		set.interrupted.Close()
		set.interrupted = nil
	}
}

func (set *copySet) close() {
	set.closeInterrupted()
	for _, r := range set.replicas {
		r.Root.Close()
	}
}

func digestsOf(replicas []*mirror.Replica) (all []mirror.Digests) {
	for _, r := range replicas {
		all = append(all, r.Digests)
	}
	return all
}

// pass returns the ID of the pass that the volumes contain, or "". Their IDs differ after an interrupted update
// that has changed no data, and before their first common pass.
func (set *copySet) pass() string {
	if slices.ContainsFunc(set.states, func(state volume.Copy) bool { return !state.Complete() }) {
		return ""
	}
	return set.states[0].Pass
}

// update changes the states durably, one after the other.
func (set *copySet) update(change func(n int, state *volume.Copy)) error {
	for n, state := range set.states {
		if change(n, &state); state != set.states[n] {
			set.server.beforeWrite()
			if err := volume.WriteCopy(set.replicas[n].Root, state); err != nil {
				return err
			}
			set.states[n] = state
		}
	}
	return nil
}

func (set *copySet) invalidate() error {
	return set.update(func(_ int, state *volume.Copy) {
		*state = volume.Copy{First: set.volumes[0].Location(), Time: state.Time, Generation: state.Generation}
	})
}

func (set *copySet) complete(h journalHeader) error {
	return set.update(func(n int, state *volume.Copy) {
		r := set.replicas[n]
		if h.Compared {
			state.Verified = h.Time
		}
		if r.Content == 0 {
			state.Verified = time.Time{}
		}
		*state = volume.Copy{
			First: state.First, Pass: h.Pass, Time: h.Time,
			Generation: max(state.Generation, generationAt(n, h.Generations, h.Generation)),
			Cost:       r.Cost, Digest: r.Metadata, Content: r.Content, Verified: state.Verified,
		}
	})
}

// journalHeader describes a pass.
type journalHeader struct {
	Volumes    []wire.Volume `json:"volumes"`
	Pass       string        `json:"pass"`
	Time       time.Time     `json:"time"`
	Generation uint64        `json:"generation"`         // of the source
	Compared   bool          `json:"compared,omitempty"` // the pass has checked all content
	Stopped    bool          `json:"stopped,omitempty"`  // a stopped instance waits for the pass

	Generations []uint64 `json:"generations,omitempty"` // see mirror.Origin
}

// journalPath returns a path that tasks cannot see, if possible on the disk of a copy's first volume.
func (s *Server) journalPath(first volume.Volume) string {
	dir := first.Disk
	if first.WholeDisk {
		dir = s.cfg.Dir
	}
	return filepath.Join(dir, fmt.Sprintf("standby-%.16x.journal", sha256.Sum256([]byte(first.Key))))
}

func (s *Server) removeJournal(first volume.Volume) error {
	s.beforeWrite()
	if _, err := os.Lstat(s.journalPath(first)); errors.Is(err, fs.ErrNotExist) {
		return nil // on a read-only disk, Remove would fail
	}
	return os.Remove(s.journalPath(first))
}

// journalOwner returns the volume that has the journal of v's latest pass.
func (s *Server) journalOwner(v volume.Volume) volume.Volume {
	// If either call fails, the journal stays unapplied, and the caller finds the copy incomplete.
	if state, err := volume.ReadCopy(v.DataDir()); err == nil && state.First.ID != "" && v.History.Generation == 0 {
		if first, err := s.cfg.Agent.Volume(state.First.Role, state.First.ID); err == nil {
			return first
		}
	}
	return v
}

// onePerJournal returns the first volume of each journalOwner.
func (s *Server) onePerJournal(volumes []volume.Volume) (found []volume.Volume) {
	seen := map[string]bool{}
	for _, v := range volumes {
		if key := s.journalOwner(v).Key; !seen[key] {
			seen[key], found = true, append(found, v)
		}
	}
	return found
}

// shareJournal makes the first volume the journalOwner of all. Their earlier journals must have been finished.
func (set *copySet) shareJournal() error {
	first := set.volumes[0].Location()
	for n, state := range set.states {
		if state.First != first {
			if err := set.server.removeJournal(set.volumes[n]); err != nil {
				return err
			}
		}
	}
	return set.update(func(_ int, state *volume.Copy) { state.First = first })
}

// finishJournal applies a copy's journal if it is committed, and deletes it. A journal is committed once the states of
// all volumes name its pass. After an error, the states still tell whether the copy is complete.
//
// If the copy remains a standby, writes stop at the disk's reserve, and an uncommitted journal is kept for the next
// pass to resume from.
//
// The caller holds the lock of v. That excludes only the passes that carry v, so the journal of another volume is left
// alone unless it is a pending one for v.
func (s *Server) finishJournal(ctx context.Context, v volume.Volume, remainsStandby bool) error {
	first := s.journalOwner(v)
	unlock, err := s.journals.lock(ctx, lockRequest{keys: []string{first.Key}})
	if err != nil {
		return err
	}
	defer unlock()
	file, err := os.Open(s.journalPath(first))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer file.Close()
	var h journalHeader
	journal, err := mirror.OpenJournal(file, &h)
	if err != nil {
		return fmt.Errorf("read %s: %w", file.Name(), err)
	}
	isPending := func(name wire.Volume) bool { // a volume is used or deleted only after its journal is finished
		member, err := s.cfg.Agent.Volume(name.Role, name.ID)
		if err != nil {
			return !errors.Is(err, volume.ErrUnknown)
		}
		state, err := volume.ReadCopy(member.Dir)
		return err != nil || state.Pending == h.Pass
	}
	pending := slices.ContainsFunc(h.Volumes, isPending)
	if first.Key != v.Key && (!pending || !slices.Contains(idsOf(h.Volumes), v.Location().ID)) {
		return nil
	}
	set, err := s.openCopy(h.Volumes, remainsStandby)
	if err != nil && !pending { // a volume has left the set
		return s.removeJournal(first)
	} else if err != nil {
		return err
	}
	defer set.close()
	if err := set.resolve(ctx, journal, h); err != nil {
		return fmt.Errorf("apply %s: %w", file.Name(), err)
	}
	if remainsStandby && set.pass() != h.Pass {
		return nil
	}
	return s.removeJournal(first)
}

func (set *copySet) resolve(ctx context.Context, journal mirror.Journal, h journalHeader) error {
	for _, r := range set.replicas { // the daemon may have died between writing a state and syncing it
		if err := r.Root.Sync(); err != nil {
			return err
		}
	}
	var pending, applied, untouched int
	for _, state := range set.states {
		switch {
		case state.Pending == h.Pass:
			pending++
		case state.Complete() && state.Pass == h.Pass:
			applied++
		case state.Complete():
			untouched++
		}
	}
	switch {
	case pending == 0:
		return nil
	case pending+untouched == len(set.states) && untouched > 0:
		return set.update(func(_ int, state *volume.Copy) { state.Pending = "" })
	case pending+applied < len(set.states):
		return errors.New("the volumes of the standby copy are from different passes")
	}
	last := len(set.states) - 1 // has the offset, because it is the last to become complete
	if err := journal.Apply(ctx, set.replicas, set.states[last].Offset, func(offset int64) error {
		return set.update(func(n int, state *volume.Copy) {
			if n == last {
				state.Offset = offset
			}
		})
	}); err != nil {
		return err
	}
	if !h.Stopped {
		if err := set.updateFileLists(ctx, journal); err != nil {
			set.server.cfg.Log.Debug("failed to update a file list, which will be created again", "err", err)
		}
	}
	return set.complete(h)
}

// isRoutine reports whether a call leaves a copy in use as a standby.
func (c *call) isRoutine() bool {
	return c.Operation == wire.Follow || c.Operation == wire.Backup || c.Operation == wire.VerifyCopy
}

// lockCopy gives a call the only access to a standby copy. Routine operations wait for each other. Any other operation
// cancels them.
func (s *Server) lockCopy(ctx context.Context, c *call) (unlock func(), err error) {
	c.report(func() wire.Progress { return wire.Progress{Step: "waiting for the standby copy"} })
	waits := c.isRoutine()
	if unlock, err = s.standby.lock(ctx, lockRequest{keys: c.keys(), preempt: !waits, cancel: c.cancel}); err != nil {
		return nil, err
	}
	if err := cmp.Or(s.checkUnused(ctx, c), c.checkDirectories(c.volumes)); err != nil {
		unlock()
		return nil, err
	}
	return unlock, nil
}

// holdCopy makes a call's volumes contain their last complete pass until release is called. It sets c.held, and c.Time
// and c.digests to those of that pass.
func (s *Server) holdCopy(ctx context.Context, c *call) (release func(), err error) {
	if release, err = s.lockCopy(ctx, c); err != nil {
		return nil, err
	}
	unfinished := s.finishJournal(ctx, c.volumes[0], c.isRoutine())
	set, err := s.openCopy(c.Volumes, false)
	if err == nil {
		unlock := release
		release = func() { set.close(); unlock() }
		switch {
		case set.pass() != "":
			c.held, c.volumes, c.Time, c.digests = set, set.volumes, set.states[0].Time, digestsOf(set.replicas)
			return release, nil
		case unfinished == nil:
			err = permanent(volume.ErrIncomplete)
		case isTransient(unfinished) || ctx.Err() != nil:
			err = unfinished
		default:
			err = permanent(fmt.Errorf("%w: %w", volume.ErrIncomplete, unfinished))
		}
	}
	release()
	return nil, err
}

func (s *Server) serveSettle(ctx context.Context, c *call) (result wire.Result, err error) {
	end, err := s.beginWriting(ctx, c)
	if err != nil {
		return result, err
	}
	defer end()
	release, err := s.holdCopy(ctx, c)
	if err != nil {
		return result, err
	}
	defer release()
	return c.describeState(c.held), nil
}

// guardCopy precedes every operation. It keeps the readers of a standby copy from seeing a part of a pass, and other
// writers from modifying it.
func (s *Server) guardCopy(ctx context.Context, c *call) (release func(), err error) {
	verifies := c.Operation == wire.VerifyCopy
	reads := c.Operation == wire.Publish || c.Operation == wire.Backup || verifies
	writes := c.Operation == wire.Fill || c.Operation == wire.Restore
	var state volume.Copy
	if v := c.volumes[0]; v.History.Generation == 0 && (reads || writes) {
		if state, err = volume.ReadCopy(v.Dir); err != nil {
			return nil, err
		}
	}
	switch isCopy := state.First.ID != ""; {
	case isCopy && writes:
		return nil, permanent(errors.New("the volume is a standby copy, so it is not overwritten"))
	case (isCopy || c.FromCopy || verifies) && state.Pass == "": // do not wait for a first pass, or cancel it
		return nil, permanent(volume.ErrIncomplete)
	case isCopy:
		return s.holdCopy(ctx, c)
	case c.Operation == wire.Backup:
		return func() {}, c.checkHasData()
	case c.Operation == wire.Publish && !c.ForFill:
		return s.standby.lock(ctx, lockRequest{keys: c.keys(), preempt: true, cancel: c.cancel})
	}
	return func() {}, nil
}

// DetachCopy implements volume.Store.DetachCopy.
func (s *Server) DetachCopy(v volume.Volume, destroy bool) (release func()) {
	ctx := context.Background()
	release, _ = s.standby.lock(ctx, lockRequest{keys: []string{v.Key}, preempt: true}) // cannot be canceled
	err := s.finishJournal(ctx, v, false)
	if destroy {
		s.dropIndex(v.Key)
		err = errors.Join(err, s.removeJournal(v))
	}
	if err != nil {
		s.cfg.Log.Warn("failed to apply the journal of a standby copy", "volume_id", v.ID(), "err", err)
	}
	if destroy {
		if err := eraseExtraction(v); err != nil {
			s.cfg.Log.Warn("failed to erase an unfinished restore, which goes to the trash", "volume_id", v.ID(), "err", err)
		}
	}
	if err := s.removeFileList(v); err != nil {
		s.cfg.Log.Warn("failed to delete the file list of a standby copy", "volume_id", v.ID(), "err", err)
	}
	return release
}
