package p2p

func (m *Mesh) AnnounceRecord() error { return m.announceRecord() }
