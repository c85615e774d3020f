package consensus

import (
	"bytes"
	"errors"
	"io"

	"muster/offers/registry"
)

// A saved registry is savedMagic, a checksum of the rest, and the encoded State.
var savedMagic = []byte("muster registry 1\n")

// Save writes a registry so that Load reads it again.
func Save(w io.Writer, state *registry.State) error {
	body, err := state.Encode()
	if err != nil {
		return err
	}
	group := seal(append([]byte{groupVersion, 0, 0, 0, 0}, body...))
	_, err = w.Write(append(bytes.Clone(savedMagic), group...))
	return err
}

// Load reads what Save wrote. The error says what is wrong with it.
func Load(r io.Reader) (*registry.State, error) {
	raw, err := io.ReadAll(r)
	if err != nil {
		return nil, err
	}
	group, ok := bytes.CutPrefix(raw, savedMagic)
	if !ok || len(group) < groupHeader || group[0] != groupVersion {
		return nil, errors.New("it is no saved registry of muster, or of a newer version")
	}
	want := bytes.Clone(group[1:groupHeader])
	seal(group)
	if !bytes.Equal(want, group[1:groupHeader]) {
		return nil, errors.New("it is damaged: the checksum is wrong")
	}
	return registry.Decode(group[groupHeader:])
}
