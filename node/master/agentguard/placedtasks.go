package agentguard

// PlacedTasks returns the IDs of a confined node's tasks whose terminal updates have not been acknowledged, by
// framework ID. It returns nil on a node that does not lead.
func (g *Guard) PlacedTasks(peer string) map[string][]string {
	t := g.term.Load()
	if t == nil {
		return nil
	}
	t.mu.Lock()
	b := t.ledgers[peer]
	t.mu.Unlock()
	if b == nil {
		return nil
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	all := map[string][]string{}
	for id := range b.tasks {
		all[id.framework] = append(all[id.framework], id.id)
	}
	return all
}
