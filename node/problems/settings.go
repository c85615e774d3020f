package problems

// UnappliedSettings describes a node that will not get its stored settings without an admin.
type UnappliedSettings struct{ Node, Peer, Cause string }

func (f *findings) checkSettings(s *Snapshot) {
	for _, u := range s.UnappliedSettings {
		f.add(SettingsNotApplied, u.Node, u.Cause).Subject.ID = u.Peer
	}
}
