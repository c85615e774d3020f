package p2p

import "muster/p2p/host"

func (m *Mesh) AnnounceRecord() error { return m.announceRecord() }

func (m *Mesh) Host() *host.Host { return m.host }
