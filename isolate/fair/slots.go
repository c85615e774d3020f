package fair

// Slots gives a free slot to the owner who waits and has the fewest, and among these to the one whose
// last turn is the longest ago. A lone owner has all. It is not safe for concurrent use.
type Slots struct {
	size   int
	busy   int
	turns  int               // how many slots were taken
	owners map[string]*owner // of all who came since no slot was taken
}

type owner struct {
	busy    int // slots that it has
	turn    int // its last one; 0: it had none
	waiting []func() bool
}

// NewSlots returns so many slots.
func NewSlots(size int) *Slots { return &Slots{size: size, owners: make(map[string]*owner)} }

// Ask has take called when a slot is free for an owner, which may be at once, and in the order in which
// that owner asked. It returns whether it takes the slot, which then is the owner's until Free.
func (s *Slots) Ask(of string, take func() bool) {
	o := s.owners[of]
	if o == nil {
		o = &owner{}
		s.owners[of] = o
	}
	o.waiting = append(o.waiting, take)
	s.fill()
}

// Free gives one of an owner's slots back.
func (s *Slots) Free(of string) {
	s.busy--
	s.owners[of].busy--
	if s.fill(); s.Idle() {
		clear(s.owners)
	}
}

// Idle tells whether no slot is taken.
func (s *Slots) Idle() bool { return s.busy == 0 }

func (s *Slots) fill() {
	for s.busy < s.size {
		o := s.next()
		if o == nil {
			return
		}
		take := o.waiting[0]
		if o.waiting = o.waiting[1:]; take() {
			s.turns++
			s.busy++
			o.busy++
			o.turn = s.turns
		}
	}
}

// next is whose turn it is, or nil.
func (s *Slots) next() *owner {
	var next *owner
	for _, o := range s.owners {
		if len(o.waiting) > 0 && (next == nil || o.busy < next.busy || o.busy == next.busy && o.turn < next.turn) {
			next = o
		}
	}
	return next
}
