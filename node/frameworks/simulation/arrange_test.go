package simulation

import (
	"errors"

	"muster/node/volumes/wire"
	"muster/offers/extension/generation"
)

// This file serves the request wire.Arrange. The simulated nodes have no trash.

func (c *volumeCall) serveArrange() error {
	var result wire.Result
	var v *volume
	var err error
	switch c.Arrangement.Action {
	case wire.ListShelved:
		result.Shelved = c.node.listCopies()
	case wire.Create:
		result.Shelved, err = c.createCopy()
	case wire.Adopt:
		v, err = c.adoptCopy()
	case wire.Install:
		v, err = c.installCopy()
	default:
		v, err = c.shelveCopy()
	}
	if err != nil {
		return err
	}

	if v != nil {
		result.Generation = v.generation
	}
	c.respond(result, nil)
	return nil
}

var (
	errNoCopy    = &wire.Error{Message: "the node lacks the copy", Missing: true}
	errCopyInUse = &wire.Error{Message: "a task uses the volume", InUse: true}
)

func (c *volumeCall) createCopy() ([]wire.ShelvedCopy, error) {
	disk, id := c.node.groups, c.Volumes[0].ID
	exists := disk.find(id) != nil
	switch {
	case !exists && c.Arrangement.Used:
		return nil, errNoCopy
	case !exists:
		disk.shelved[id] = &volume{id: id, lineage: c.w.newLineage()}
	case c.Arrangement.Used && disk.shelved[id] != nil:
		return []wire.ShelvedCopy{describeShelved(disk.shelved[id])}, nil
	}
	return nil, nil
}

func (c *volumeCall) adoptCopy() (*volume, error) {
	disk, id := c.node.groups, c.Volumes[0].ID
	v, recorded := disk.installed[keyOf(id)]
	isLive := v != nil && v.generation%2 == 1
	mayCreate := !recorded && !c.Arrangement.Used
	if disk.shelved[id] != nil || (!isLive && !mayCreate) {
		return nil, errors.New("the volume is missing or fenced")
	}

	if v == nil {
		v = &volume{generation: generation.First, lineage: c.w.newLineage()}
	}
	v.id = id
	disk.installed[keyOf(id)] = v
	return v, nil
}

func (c *volumeCall) installCopy() (*volume, error) {
	disk, id := c.node.groups, c.Volumes[0].ID
	key := keyOf(id)
	v, old := disk.find(id), disk.installed[key]
	hasOther := old != nil && old != v && old.id != ""
	switch {
	case v == nil && hasOther && old.generation > c.Generation:
		return nil, outdatedVolume("", "the node uses a newer copy")
	case v == nil:
		return nil, errNoCopy
	case v != old && c.node.usesGroupVolume(key):
		return nil, errCopyInUse
	case v.generation > c.Generation:
		return v, nil
	case hasOther && old.generation >= c.Generation:
		return nil, outdatedVolume("", "the node uses a newer copy")
	}

	if hasOther { // a directory that is no copy becomes another group volume, which nothing mounts
		disk.shelved[old.id] = old
	}
	delete(disk.shelved, id)
	v.generation = c.Generation
	disk.installed[key] = v
	return v, nil
}

// shelveCopy also serves Discard.
func (c *volumeCall) shelveCopy() (*volume, error) {
	disk, id := c.node.groups, c.Volumes[0].ID
	key := keyOf(id)
	v := disk.find(id)
	switch {
	case v == nil:
		return nil, errNoCopy
	case c.node.uses(v):
		return nil, errCopyInUse
	case v.generation > c.Generation:
		return v, nil
	}

	disk.shelved[id] = v
	if disk.installed[key] == v {
		disk.installed[key] = nil
		disk.left[key] = id
	}
	if c.Arrangement.Action == wire.Discard {
		c.w.checkGroupErasure(key, c.node.name, v)
		delete(disk.shelved, id)
		if disk.installed[key] == nil && disk.left[key] == id { // the name is free for a new volume
			delete(disk.installed, key)
		}
	}
	return v, nil
}
