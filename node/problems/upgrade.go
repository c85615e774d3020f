package problems

// Upgrade is the state of the cluster's upgrade.
type Upgrade struct {
	Version string
	Blocked string // why it cannot continue, apart from Failed
	Failed  []Node // the nodes that have failed or are overdue, with the cause in Fault
}

func (f *findings) checkUpgrade(s *Snapshot) {
	for _, n := range s.Upgrade.Failed {
		f.addNode(UpgradeFailed, n, "release %s: %s", s.Upgrade.Version, n.Fault)
	}
	if s.Upgrade.Blocked != "" {
		f.add(UpgradeBlocked, s.Name, s.Upgrade.Blocked)
	}
}
