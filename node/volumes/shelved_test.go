package volumes

import (
	"os"
	"testing"

	"muster/node/agent/volume"
	"muster/node/volumes/wire"
)

// shelvingAgent finds its volumes under another name once suffix is set.
type shelvingAgent struct {
	*copyNode
	found  volume.Volume
	suffix string
}

func (a *shelvingAgent) Volume(string, string) (volume.Volume, error) {
	v := a.found
	v.Dir += a.suffix
	return v, nil
}

func TestBackupContinuesWhenItsCopyIsShelved(t *testing.T) {
	n := newSourceNode(t, "")
	v, err := n.Volume(copyRole, "a")
	check(t, err)
	agent := &shelvingAgent{copyNode: n, found: v}
	n.cfg.Agent = agent
	n.onFreeze = func(frozen bool) error {
		if !frozen || agent.suffix != "" {
			return nil
		}
		agent.suffix = ".shelved"
		return os.Rename(v.Dir, v.Dir+agent.suffix)
	}
	_, err = n.call(wire.Request{Operation: wire.Backup, Service: "/db", Volumes: onlyA})
	check(t, err)
}
