package view

import (
	"encoding/binary"

	"muster/offers/acl"
)

// history is a table of limited size that several consumers share. Its keys sort by age. It evicts by the rule of
// recent.ByConsumer, but has indexes so that no event scans it.
type history[V any] struct {
	table[string, V]
	shares  table[string, share]  // by consumer
	ranking table[string, string] // the consumers, by share.rank
}

// share holds the keys of one consumer.
type share struct{ table[string, struct{}] }

// rank sorts first for the largest share, and among equals for the one with the oldest key. s must not be empty.
func (s share) rank() string { return sequenceKey(^uint64(s.size)) + s.runs[0].keys[0] }

func sequenceKey(n uint64) string { return string(binary.BigEndian.AppendUint64(nil, n)) }

// add inserts or replaces an entry. If there are then more than limit, the largest consumers lose their oldest.
func (h *history[V]) add(o *owner, consumer, key string, v V, limit int) {
	_, known := h.get(key)
	if h.set(o, key, v); !known {
		h.changeShare(o, consumer, func(s *share) { s.set(o, key, struct{}{}) })
	}
	for h.size > limit {
		h.changeShare(o, h.ranking.runs[0].values[0], func(s *share) {
			oldest := s.runs[0].keys[0]
			s.delete(o, oldest)
			h.delete(o, oldest)
		})
	}
}

func (h *history[V]) changeShare(o *owner, consumer string, change func(*share)) {
	s, ok := h.shares.get(consumer)
	if ok {
		h.ranking.delete(o, s.rank())
	}
	if change(&s); s.size == 0 {
		h.shares.delete(o, consumer)
		return
	}
	h.shares.set(o, consumer, s)
	h.ranking.set(o, s.rank(), consumer)
}

// frameworkHistory holds the completed frameworks in the order of their removal.
type frameworkHistory struct {
	history[*framework]
	next uint64
}

func (h *frameworkHistory) add(o *owner, f *framework, limit int) {
	h.history.add(o, acl.ConsumerOfFramework(f.state.GetFrameworkInfo()), sequenceKey(h.next), f, limit)
	h.next++
}
