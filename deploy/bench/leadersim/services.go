package leadersim

import (
	"fmt"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos/scheduler"
	"muster/offers/registry"
)

// serviceCore is the service scheduler, with the calls that the packages builtin and mover make to it.
type serviceCore struct {
	*services.Scheduler
	leader    *leader
	image     string          // of the last deployment
	backingUp map[string]bool // by instance ID
	backups   int             // number of finished backups
}

func newServiceCore(l *leader) *serviceCore {
	s, err := services.New(l.seed(), l.state.Entries(services.Store), l.policy(services.Store))
	if l.check(err) {
		s.EnablePulls()
		s.EnablePins()
	}
	return &serviceCore{Scheduler: s, leader: l, backingUp: map[string]bool{}}
}

func (s *serviceCore) finishStep() ([]*registry.Entry, []*scheduler.Call) {
	writes, calls, events := s.TakeOutput()
	l, volumeWork := s.leader, false
	for _, e := range events {
		if pull := e.Pull; pull != nil {
			l.runner.doAfter(l.between(time.Second, 5*time.Second), func() { s.FinishPull(l.now, pull, nil) })
		}
		if lookup := e.TagLookup; lookup != nil {
			digest := fmt.Sprintf("sha256:%064x", l.nextSerial())
			pin := tasklabel.ImagePin{Name: s.image, Repository: repository, Digest: digest}
			l.runner.doAfter(time.Second, func() { s.FinishTagLookup(lookup, pin) })
		}
		volumeWork = volumeWork || e.VolumeWork
	}
	if volumeWork {
		l.runner.do(s.startVolumeWork)
	}
	l.expect("quarantined services", len(s.Problems()), 0)
	l.expect("open differences", s.OpenDifferences(), 0)
	s.Degraded()
	return writes, calls
}

func (s *serviceCore) startVolumeWork() {
	s.leader.expect("moves", len(s.Storage().Moves()), 0)
	for _, search := range s.Storage().BackupSearches() {
		s.Storage().FinishBackupSearch(s.leader.now, search, nil)
	}
	runnable, _ := s.Storage().RunnableBackups()
	for _, b := range runnable {
		if !s.backingUp[b.Instance] {
			s.startBackup(b)
		}
	}
}

func (s *serviceCore) startBackup(b storage.BackupStatus) {
	l := s.leader
	volumes, err := s.Storage().VolumesAt(b.Service, &b.Index)
	l.check(err)
	location := b.Backup.To + b.Service + "/" + s.Storage().BackupQuery(b.Service, b.Index).Node + "/20260101T120000Z.tar.zst"
	s.backingUp[b.Instance] = true
	l.runner.doAfter(l.between(time.Second, 5*time.Second), func() {
		delete(s.backingUp, b.Instance)
		s.backups++
		s.Storage().FinishBackup(l.now, b.Service, b.Index, protection.BackupResult{
			Time: l.now, Bytes: 1 << 20, Source: volumes.Instance, Location: location, Lineage: strings.Repeat("a", 32),
		})
		l.runner.do(s.startVolumeWork)
	})
}

func (s *serviceCore) deploy(image string, definitions map[string]*definition.App) {
	s.image = image
	s.leader.runner.do(func() {
		_, err := s.Apply(s.leader.now, definitions, false)
		s.leader.check(err)
	})
}

func (s *serviceCore) settled() bool { return len(s.Deployments()) == 0 && s.UnconfirmedCount() == 0 }

// countReady returns the number of ready instances of the latest versions.
func (s *serviceCore) countReady() (n int) {
	for summary := range s.Summaries(s.leader.now) {
		n += summary.Fresh
	}
	return n
}

func (s *serviceCore) countBackedUp() (n int) {
	for _, b := range s.Storage().Backups() {
		if !b.Due && b.Location != "" {
			n++
		}
	}
	return n
}
