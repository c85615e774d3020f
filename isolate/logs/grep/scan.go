package grep

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sync"
)

// sampleSize is how much of a block is read to learn which bytes are rare in it.
const sampleSize = 2048

// scanner finds the occurrences of a Matcher's literals in one block.
type scanner struct {
	text    []byte
	needles []needle
	buffer  *[]byte // holds text if that is a folded copy
}

type needle struct {
	literal []byte
	rarest  int // the index of the literal's rarest byte
	found   int // the next occurrence, or the length of the text; -1 before the first search
}

var foldBuffers = sync.Pool{New: func() any { return new([]byte) }}

func (m *Matcher) newScanner(block []byte) scanner {
	s := scanner{text: block}
	if m.literals == nil {
		return s
	}
	if m.folded {
		s.buffer = foldBuffers.Get().(*[]byte)
		*s.buffer = slices.Grow((*s.buffer)[:0], len(block))[:len(block)]
		s.text = *s.buffer
		foldASCII(s.text, block)
	}

	var frequency [256]uint16
	for _, b := range s.text[:min(len(s.text), sampleSize)] {
		frequency[b]++
	}
	for _, literal := range m.literals {
		n := needle{literal: literal, found: -1}
		for i, b := range literal {
			if frequency[b] < frequency[literal[n.rarest]] {
				n.rarest = i
			}
		}
		s.needles = append(s.needles, n)
	}
	return s
}

func (s *scanner) release() {
	if s.buffer != nil {
		foldBuffers.Put(s.buffer)
	}
}

// next returns the first occurrence of a literal at or after from, or else the length of the text. Without literals it
// returns from. Successive calls must not go backward.
func (s *scanner) next(from int) int {
	if s.needles == nil {
		return from
	}

	first := len(s.text)
	for i := range s.needles {
		n := &s.needles[i]
		if n.found < from {
			n.found = n.find(s.text, from)
		}
		first = min(first, n.found)
	}
	return first
}

// find searches from the literal's rarest byte, because bytes.Index is fast only if its first byte is rare.
func (n *needle) find(text []byte, from int) int {
	head, tail := n.literal[:n.rarest], n.literal[n.rarest:]
	for ; from+len(n.literal) <= len(text); from++ {
		skipped := bytes.Index(text[from+len(head):], tail)
		if skipped < 0 {
			break
		}
		from += skipped
		if bytes.HasPrefix(text[from:], head) {
			return from
		}
	}
	return len(text)
}

// foldASCII copies src to dst with bit 5 of each byte set, which gives both cases of an ASCII letter the same value. It
// also merges other bytes, which only adds candidates. Unlike bytes.ToLower, it keeps the offsets.
func foldASCII(dst, src []byte) {
	const caseBits = 0x2020202020202020
	for len(src) >= 8 && len(dst) >= 8 {
		binary.LittleEndian.PutUint64(dst, binary.LittleEndian.Uint64(src)|caseBits)
		dst, src = dst[8:], src[8:]
	}
	for i, b := range src {
		dst[i] = b | caseBits&0xff
	}
}
