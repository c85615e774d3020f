package tasks

import (
	"errors"
	"fmt"
	"io"
	"strings"
)

// errDetached: the keys were typed that leave a container alone.
var errDetached = errors.New("detached")

// parseKeys reads what ends muster attach: keys with commas between them, each one
// character or ctrl- and one. "" is none.
func parseKeys(s string) ([]byte, error) {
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

// detacher reads from until keys, at least one, come in a row. It calls detach then,
// and ends with errDetached. What may become the keys is held back until it cannot.
type detacher struct {
	from   io.Reader
	keys   []byte
	detach func()

	held int    // how many of keys came last
	left []byte // that was read and not returned yet
	done bool
	err  error // of from
}

// Read returns what was typed before the keys first.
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
		d.pass(b[:n])
		if d.err != nil && !d.done {
			d.left, d.held = append(d.left, d.keys[:d.held]...), 0
		}
	}
	n := copy(p, d.left)
	d.left = d.left[n:]
	return n, nil
}

func (d *detacher) pass(b []byte) {
	for _, c := range b {
		for d.held > 0 && c != d.keys[d.held] {
			d.shorten()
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

// shorten holds the longest end of what is held that is a beginning of keys.
func (d *detacher) shorten() {
	held := string(d.keys[:d.held])
	for n := d.held - 1; ; n-- {
		if strings.HasSuffix(held, held[:n]) {
			d.left = append(d.left, held[:d.held-n]...)
			d.held = n
			return
		}
	}
}
