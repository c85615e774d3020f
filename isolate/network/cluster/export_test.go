package cluster

// WriteRulesOnly performs the part of Apply that precedes the deletion of flows.
func (n *Network) WriteRulesOnly(spec Spec) error {
	m, err := inspectMachine()
	if err != nil {
		return err
	}
	n.spec = spec
	return n.writeRules(newLocalTasks(n.layout(m), n.bridge.Leases(), n.restricted), nil)
}

// DisableSocketMatching simulates a kernel without the nft_socket module.
func (n *Network) DisableSocketMatching() { n.canMatchSockets = func() bool { return false } }

// CanSetTimeouts reports whether the kernel supports timeout policies.
var CanSetTimeouts = canSetTimeouts
