package taskclient

import (
	"errors"
	"fmt"
	"io"
	"strings"
)

// errDetached means that the user typed the detach keys.
var errDetached = errors.New("detached")

// ParseKeys parses --detach-keys: a comma-separated list in which each key is a character, optionally prefixed with
// "ctrl-". An empty string yields no keys.
func ParseKeys(s string) ([]byte, error) {
	if s == "" {
		return nil, nil
	}
	var keys []byte
	for key := range strings.SplitSeq(s, ",") {
		name, ctrl := strings.CutPrefix(strings.ToLower(key), "ctrl-")
		switch {
		case ctrl && len(name) == 1 && (name[0] >= 'a' && name[0] <= 'z' || strings.Contains("@[\\]^_", name)):
			keys = append(keys, name[0]&0x1f)
		case !ctrl && len(key) == 1 && key[0] > ' ' && key[0] < 0x7f:
			keys = append(keys, key[0])
		default:
			return nil, fmt.Errorf("invalid --detach-keys entry %q: must be a single character, or ctrl- followed by one of a-z @ [ \\ ] ^ _", key)
		}
	}
	return keys, nil
}

// detacher is a reader that passes input through until it reads the detach key sequence, which must not be empty. It
// then calls detach and returns errDetached. Bytes that could be the start of the sequence are held back until it is
// clear that they are not.
type detacher struct {
	from   io.Reader
	keys   []byte
	detach func()

	held int    // length of the prefix of keys matched so far
	left []byte // bytes read but not yet returned
	done bool
	err  error // error returned by the underlying reader
}

// Read returns all input that precedes the detach keys before it returns errDetached.
func (d *detacher) Read(p []byte) (int, error) {
	for len(d.left) == 0 {
		if d.done {
			d.detach()
			return 0, errDetached
		}
		if d.err != nil {
			return 0, d.err
		}
		b := make([]byte, len(p))
		var n int
		n, d.err = d.from.Read(b)
		d.scan(b[:n])
		if d.err != nil && !d.done {
			d.left, d.held = append(d.left, d.keys[:d.held]...), 0
		}
	}
	n := copy(p, d.left)
	d.left = d.left[n:]
	return n, nil
}

func (d *detacher) scan(b []byte) {
	for _, c := range b {
		for d.held > 0 && c != d.keys[d.held] {
			d.shortenMatch()
		}
		if c != d.keys[d.held] {
			d.left = append(d.left, c)
			continue
		}
		if d.held++; d.held == len(d.keys) {
			d.done = true
			return
		}
	}
}

// shortenMatch is called when the input stops matching the detach sequence. It releases held bytes from the front until
// the remaining bytes could again be the start of the sequence.
func (d *detacher) shortenMatch() {
	held := string(d.keys[:d.held])
	for n := d.held - 1; ; n-- {
		if strings.HasSuffix(held, held[:n]) {
			d.left = append(d.left, held[:d.held-n]...)
			d.held = n
			return
		}
	}
}
