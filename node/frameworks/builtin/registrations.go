package builtin

import (
	"sync"

	"muster/node/frameworks/placement"
	"muster/offers/protocol"
	"muster/offers/registry"
)

// registrations holds what the agents have reported about instances and volumes during this node's term as the leader.
type registrations struct {
	mu          sync.Mutex
	recovering  bool
	histories   map[string]placement.Histories          // of the latest registration, by peer ID
	modes       map[string]protocol.Oversubscribed_Mode // by peer ID
	inventories []placement.Inventory                   // of each node's first registration; only during a recovery
}

func (r *registrations) reset(recovering bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.recovering, r.histories, r.inventories = recovering, map[string]placement.Histories{}, nil
	r.modes = map[string]protocol.Oversubscribed_Mode{}
}

// add reports whether there is a new inventory.
func (r *registrations) add(peer string, m *protocol.Register) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	first := r.recovering && r.histories[peer] == nil
	if first {
		inventory, err := placement.InventoryOf(peer, m)
		if err != nil {
			return false // the master rejects the registration for the same reason
		}
		r.inventories = append(r.inventories, inventory)
	}
	r.histories[peer] = placement.HistoriesOf(m)
	r.modes[peer] = m.GetOversubscription()
	return first
}

// observeCommit deletes the histories of a removed member.
func (r *registrations) observeCommit(op *registry.Op) {
	if removal := op.GetRemoveMember(); removal != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.histories, removal.GetPeerId())
		delete(r.modes, removal.GetPeerId())
	}
}

func (r *registrations) listInventories() []placement.Inventory {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.inventories
}

func (r *registrations) historiesOf(peer string) placement.Histories {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.histories[peer]
}

func (r *registrations) modeOf(peer string) protocol.Oversubscribed_Mode {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.modes[peer]
}

// RecordRegistration must see each registration of an agent before the master handles it.
func (b *Schedulers) RecordRegistration(peer string, m *protocol.Register) {
	if b.registrations.add(peer, m) {
		b.Services.Wake()
		b.Jobs.Wake()
	}
}

// withHistories adds the generations to a machine's reservations. That of an orphan cannot have changed since its agent
// registered, unless the scheduler has recorded it.
func (b *Schedulers) withHistories(m placement.Machine) placement.Machine {
	if len(m.Reservations()) == 0 {
		return m
	}
	return m.WithHistories(b.registrations.historiesOf(string(b.peerOfAgent(m.Node().Agent))))
}
