package logs

import (
	"bytes"
	"cmp"
	"slices"
)

// tailBuffer collects the existing output. The nodes send the tail of each file, but one tail may span several files:
// those of a replica's restarts, and both streams if they are printed together.
type tailBuffer struct {
	pieces    []piece
	remaining map[*stream]*int // number of lines that the stream's tail still lacks
}

func (p *Printer) newTailBuffer(lines int) *tailBuffer {
	t := &tailBuffer{remaining: map[*stream]*int{}}
	byName := map[string]*[2]int{} // for standard output and standard error
	for _, r := range slices.Backward(p.open) {
		name := cmp.Or(r.Sequence, r.Name)
		if byName[name] == nil || (p.Layout != Merged && !r.Replaced) {
			byName[name] = &[2]int{lines, lines}
		}
		for _, s := range r.streams {
			t.remaining[s] = &byName[name][0]
			if s.toStderr {
				t.remaining[s] = &byName[name][1]
			}
		}
	}
	return t
}

// printTail prints the last lines of the collected output, if there is any, and stops collecting.
func (p *Printer) printTail() error {
	t := p.tail
	if t == nil {
		return nil
	}
	p.tail = nil

	t.trim()
	for _, next := range t.pieces {
		if err := p.add(next); err != nil {
			return err
		}
	}
	return nil
}

// trim removes the lines before each tail. As on the nodes, the unfinished line of a followed file does not count.
func (t *tailBuffer) trim() {
	atEnd := map[*stream]bool{}     // the file has ended, and none of its output has been examined yet
	keepsLine := map[*stream]bool{} // the decision about the line whose later part has been examined
	for s := range t.remaining {
		keepsLine[s] = true
	}

	for i, next := range slices.Backward(t.pieces) {
		s, remaining := next.stream, t.remaining[next.stream]
		atEnd[s] = atEnd[s] || next.isEnd
		start := len(next.data)
		for remaining != nil && start > 0 {
			if atEnd[s] || next.data[start-1] == '\n' {
				keepsLine[s] = *remaining > 0
				*remaining--
			}
			atEnd[s] = false
			if !keepsLine[s] {
				break
			}
			start = bytes.LastIndexByte(next.data[:start-1], '\n') + 1
		}
		if remaining != nil {
			t.pieces[i].data = next.data[start:]
		}
	}
}
