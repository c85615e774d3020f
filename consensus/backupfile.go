package consensus

import (
	"bytes"
	"errors"
	"io"

	"muster/offers/registry"
)

// savedMagic starts a backup file. It is followed by a version byte, a checksum and the encoded State.
var savedMagic = []byte("muster registry 1\n")

// Save writes a backup of the replicated state in the format that Load reads.
func Save(w io.Writer, state *registry.State) error {
	body, err := state.Encode()
	if err != nil {
		return err
	}
	group := seal(append([]byte{groupVersion, 0, 0, 0, 0}, body...))
	_, err = w.Write(append(bytes.Clone(savedMagic), group...))
	return err
}

// Load reads a backup that was written by Save. If the backup is invalid, the error describes the problem.
func Load(r io.Reader) (*registry.State, error) {
	raw, err := io.ReadAll(r)
	if err != nil {
		return nil, err
	}
	group, ok := bytes.CutPrefix(raw, savedMagic)
	if !ok || len(group) < groupHeader || group[0] != groupVersion {
		return nil, errors.New("not a muster backup file, or written by a newer version")
	}
	want := bytes.Clone(group[1:groupHeader])
	seal(group)
	if !bytes.Equal(want, group[1:groupHeader]) {
		return nil, errors.New("the file is damaged: checksum mismatch")
	}
	return registry.Decode(group[groupHeader:])
}
