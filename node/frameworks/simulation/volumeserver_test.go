package simulation

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"muster/node/volumes/wire"
	"muster/offers/extension/generation"
)

// This file is the simulated node's side of package wire. contract_test.go compares it with volumes.Server.

const (
	passTime    = 500 * time.Millisecond // of a pass or a restore
	idleTimeout = 20 * time.Second       // how long Idle waits for the tasks
)

var (
	errInUse      = errors.New("a task still uses the volume")
	errSuperseded = errors.New("a later request writes to this volume")
	errDiskFull   = errors.New("the disk is full")
	errIncomplete = permanent("the standby copy has had no complete pass")
)

func permanent(text string) error { return &wire.Error{Message: text, Permanent: true} }

func outdatedVolume(id, text string) error {
	return &wire.Error{Message: text, Permanent: true, Outdated: true, Volume: id}
}

// A capture is the state of a volume at one instant.
type capture struct {
	source     *volume
	content    []uint64
	lineage    string
	generation uint64
	writes     int
	stopped    bool // it is for the last pass of a move
}

func (c *volumeCall) capture() (all []capture) {
	for _, v := range c.volumes {
		all = append(all, capture{v, v.content, v.lineage, v.generation, v.writes, c.Stopped})
	}
	return all
}

// serve handles a request that has arrived. The request gets its response now or later.
func (c *volumeCall) serve() {
	if err := c.dispatch(); err != nil {
		c.respond(wire.Result{}, err)
	}
}

func (c *volumeCall) dispatch() error {
	if c.Operation == wire.List {
		return c.serveList()
	}
	if c.Operation == wire.Arrange {
		return c.serveArrange()
	}
	// The worker relays a backup if the target has failed to list it. Its next attempt asks the target again.
	if c.Operation == wire.Fetch || (c.Operation == wire.Restore && c.Store == nil) {
		return errNoUploads
	}

	c.arrived, c.incarnation = c.w.now, c.node.incarnation
	if err := c.openVolumes(); err != nil {
		return err
	}
	if err := c.guardCopy(); err != nil {
		return err
	}
	switch c.Operation {
	case wire.Check:
		c.respond(c.describeState(), nil)
		return nil
	case wire.Idle:
		return c.serveIdle(c.w.now.Add(idleTimeout))
	case wire.Publish, wire.Snapshot:
		return c.serveExport()
	case wire.Follow, wire.Fill:
		return c.servePass()
	case wire.Settle:
		return c.serveSettle()
	case wire.VerifyCopy:
		return c.serveVerifyCopy()
	case wire.Backup, wire.EncryptedBackup:
		return c.serveBackup()
	case wire.Restore:
		return c.serveRestore()
	}
	panic("the simulated nodes do not serve the operation " + c.Operation)
}

// continueAfter runs the next step of a request, unless its volumes have gone or another request has preempted it. The
// node does not notice in time that the leader has closed the stream.
func (c *volumeCall) continueAfter(d time.Duration, step func() error) {
	c.w.inTerm(d, func() {
		err := c.canceled
		if c.node.incarnation != c.incarnation {
			err = errUnreachable
		}
		if err == nil {
			err = c.openVolumes()
		}
		if err == nil {
			err = step()
		}
		if err != nil {
			c.respond(wire.Result{}, err)
		}
	})
}

// findVolume returns nil if the node lacks the volume.
func (n *node) findVolume(role, id string) *volume {
	if role == "" {
		return n.groups.find(id)
	}
	return n.volumes[id]
}

func (c *volumeCall) openVolumes() error {
	c.volumes = nil
	for _, named := range c.Volumes {
		if err := c.openVolume(named, c.Generation); err != nil {
			return err
		}
	}
	for _, other := range c.With {
		if err := c.openVolume(other.Volume, other.Generation); err != nil {
			return err
		}
	}
	return nil
}

func (c *volumeCall) openVolume(named wire.Volume, expected uint64) error {
	v := c.node.findVolume(named.Role, named.ID)
	if v == nil {
		return &wire.Error{Message: "unknown volume", Missing: true, Volume: named.ID}
	}
	if c.node.unmounted && named.Role != "" {
		return &wire.Error{Message: "the disk is not mounted", Volume: named.ID}
	}
	if err := generation.Check(named.ID, v.generation, expected); err != nil {
		return outdatedVolume(named.ID, err.Error())
	}
	c.volumes = append(c.volumes, v)
	return nil
}

// isCopy reports whether a pass of a standby copy has begun on the volume, and no task has used it since.
func (v *volume) isCopy() bool { return v.followed && v.generation == 0 }

func (v *volume) isBlank() bool { return v.generation == 0 && !v.followed && len(v.content) == 0 }

func (v *volume) isCompleteCopy() bool { return v.isCopy() && !v.passed.IsZero() }

// guardCopy keeps readers from an incomplete standby copy, and other writers from any.
func (c *volumeCall) guardCopy() error {
	v := c.volumes[0]
	switch c.Operation {
	case wire.Fill, wire.Restore:
		if v.isCopy() {
			return permanent("the volume is a standby copy, so it is not overwritten")
		}
	case wire.Publish, wire.Backup, wire.EncryptedBackup, wire.VerifyCopy:
		needsCopy := v.isCopy() || c.FromCopy || c.Operation == wire.VerifyCopy
		if needsCopy && !v.isCompleteCopy() {
			return errIncomplete
		}
	}
	return nil
}

func (c *volumeCall) describeHistory() (result wire.Result) {
	for _, v := range c.volumes {
		result.Lineages = append(result.Lineages, v.lineage)
		result.Generation = max(result.Generation, v.generation)
	}
	return result
}

func (c *volumeCall) describeState() wire.Result {
	result := c.describeHistory()
	if result.Generation > 0 {
		return result
	}
	result.Time = c.volumes[0].passed
	if slices.ContainsFunc(c.volumes, func(v *volume) bool { return v.integrity == detected }) {
		result.Damaged, result.Damage = true, damagedFile
	}
	return result
}

func (n *node) uses(v *volume) bool {
	if v.role == "" {
		return n.groups.installed[keyOf(v.id)] == v && n.usesGroupVolume(keyOf(v.id))
	}
	return slices.ContainsFunc(n.processes, func(p *process) bool {
		return p.alive() && slices.Contains(volumeIDs(p.mounts), v.id)
	})
}

func (c *volumeCall) isInUse() bool { return slices.ContainsFunc(c.volumes, c.node.uses) }

func (c *volumeCall) serveIdle(deadline time.Time) error {
	if !c.isInUse() {
		for _, v := range c.volumes {
			v.generation = max(v.generation, c.Generation, generation.First)
		}
		c.respond(wire.Result{}, nil)
		return nil
	}
	if !c.isOpen() || !c.w.now.Before(deadline) {
		return errInUse
	}
	c.continueAfter(time.Second, func() error { return c.serveIdle(deadline) })
	return nil
}

// checkUnused fails if a task has, or ever had, one of the volumes.
func (c *volumeCall) checkUnused() error {
	for _, v := range c.volumes {
		if v.generation > 0 {
			return outdatedVolume(v.id, "the volume may hold a task's data, so it is not overwritten")
		}
	}
	if c.isInUse() {
		return errInUse
	}
	return nil
}

// beginWriting cancels the earlier writers of the volumes, and fails if a later one has already arrived.
func (c *volumeCall) beginWriting() error {
	for _, v := range c.volumes {
		if v.writer != nil && cmp.Or(cmp.Compare(v.writer.Term, c.Term), cmp.Compare(v.writer.Sequence, c.Sequence)) >= 0 {
			return errSuperseded
		}
	}
	for _, v := range c.volumes {
		if v.writer != nil {
			v.writer.canceled = errSuperseded
		}
		v.writer = c
	}
	return c.checkUnused()
}

// checkWritable precedes the completion of a write.
func (c *volumeCall) checkWritable() error {
	if c.node.full {
		return errDiskFull
	}
	return c.checkUnused()
}

func (c *volumeCall) serveSettle() error {
	if err := c.beginWriting(); err != nil {
		return err
	}
	if slices.ContainsFunc(c.volumes, func(v *volume) bool { return !v.isCompleteCopy() }) {
		return errIncomplete
	}
	c.respond(c.describeState(), nil)
	return nil
}

// readCopy fails if the volumes are a damaged standby copy, and records that.
func (c *volumeCall) readCopy() error {
	for _, v := range c.volumes {
		if v.isCopy() && !v.integrity.verify() {
			return &wire.Error{Message: "the standby copy is damaged", Damaged: true, Damage: damagedFile}
		}
	}
	return nil
}

func (c *volumeCall) serveVerifyCopy() error {
	if err := c.readCopy(); err != nil {
		return err
	}
	result := c.describeState()
	result.Verified = c.w.now
	c.respond(result, nil)
	return nil
}

// serveExport keeps a Publish or a Snapshot until the leader closes it. A Publish cancels an earlier one of its kind.
func (c *volumeCall) serveExport() error {
	n := c.node
	n.exports = slices.DeleteFunc(n.exports, func(e *volumeCall) bool { return !e.isExported() })
	if c.Operation == wire.Snapshot {
		c.snapshot = c.capture()
	}
	for _, e := range n.exports {
		overlaps := slices.ContainsFunc(e.volumes, func(v *volume) bool { return slices.Contains(c.volumes, v) })
		if overlaps && c.Operation == wire.Publish && e.Operation == wire.Publish && e.ForFill == c.ForFill {
			e.canceled = errors.New("another pass has preempted this one")
			e.respond(wire.Result{}, e.canceled)
		}
	}

	n.exports = append(n.exports, c)
	c.respond(c.describeHistory(), nil)
	return nil
}

func (c *volumeCall) isExported() bool {
	return c.isOpen() && c.canceled == nil && c.node.incarnation == c.incarnation
}

// findExport returns nil unless the node, which may be nil, has an open export with the ticket.
func (n *node) findExport(ticket string) *volumeCall {
	if n == nil {
		return nil
	}
	for _, e := range n.exports {
		if e.Ticket == ticket && e.isExported() {
			return e
		}
	}
	return nil
}

// servePass copies the state that the source has now. All volumes get it at once, or none does.
func (c *volumeCall) servePass() error {
	if len(c.Sources) != len(c.volumes) {
		return permanent("the source has other volumes than the target")
	}
	if err := c.beginWriting(); err != nil {
		return err
	}
	for _, v := range c.volumes {
		v.followed = v.followed || c.Operation == wire.Follow
	}

	source := c.w.reachableNode(c.Peer).findExport(c.Ticket)
	if source == nil {
		return errors.New("the volume is not exported to this peer")
	}
	if err := source.checkReadable(); err != nil {
		return err
	}
	states := source.capture()
	if err := c.checkOrigin(states); err != nil {
		return err
	}

	c.continueAfter(passTime, func() error {
		if err := source.checkReadable(); err != nil {
			return err
		}
		return c.finishPass(states)
	})
	return nil
}

// checkReadable fails unless the source of a pass can send its data.
func (c *volumeCall) checkReadable() error {
	if c.node.partitioned || c.node.incarnation != c.incarnation {
		return errUnreachable
	}
	if c.Stopped && c.isInUse() {
		return errInUse
	}
	if slices.ContainsFunc(c.volumes, func(v *volume) bool { return c.node.findVolume(v.role, v.id) != v }) {
		return errors.New("the volume has disappeared while it was being copied")
	}
	return nil
}

// checkOrigin fails unless the sources may overwrite a standby copy.
func (c *volumeCall) checkOrigin(states []capture) error {
	for n, v := range c.volumes {
		from := states[n]
		if from.source.id != c.Sources[n].ID {
			return errors.New("the source has published other volumes than the leader has named")
		}
		isOlder := from.generation != 0 && from.generation < v.sourceGeneration
		if v.isCompleteCopy() && (v.lineage != from.lineage || isOlder) {
			return outdatedVolume(v.id, "the standby copy has other or newer data than its source")
		}
	}
	return nil
}

func (c *volumeCall) finishPass(states []capture) error {
	if err := c.checkWritable(); err != nil {
		return err
	}

	var result wire.Result
	if c.Operation == wire.Follow {
		result = wire.Result{Time: c.Time, Lineages: c.Lineages}
	}
	for n, v := range c.volumes {
		from := &states[n]
		if c.Operation == wire.Follow {
			c.w.checkPass(v, from)
			v.passed = c.Time
			v.sourceGeneration = max(v.sourceGeneration, from.generation)
			result.Repaired = v.integrity.finishPass(c.Compare) || result.Repaired
		} else {
			c.w.checkOverwrite(v)
		}
		v.origin = from
		v.content = from.content
		v.lineage = from.lineage
	}
	c.respond(result, nil)
	return nil
}
