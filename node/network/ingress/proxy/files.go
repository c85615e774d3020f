package proxy

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"

	"github.com/fsnotify/fsnotify"

	"muster/node/netmap"
	"muster/node/network/ingress/certs"
	"muster/node/network/ingress/login"
)

// watchedFiles tracks errors from loading the network map and certificate files.
type watchedFiles struct {
	changed chan struct{} // capacity 1

	mu     sync.Mutex
	errors map[string]error // by file name
}

func (w *watchedFiles) loaded(name string, err error) {
	w.mu.Lock()
	w.errors[name] = err
	w.mu.Unlock()
	select {
	case w.changed <- struct{}{}:
	default:
	}
}

func (w *watchedFiles) problems() (out []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, err := range w.errors {
		if err != nil {
			out = append(out, err.Error())
		}
	}
	return out
}

// watchFiles loads the network map and the certificates, and reloads them in the background when they change. If one of
// them cannot be read, the proxy keeps using the previous content. It does not keep previous users or passwords.
func (p *Proxy) watchFiles(ctx context.Context) (*watchedFiles, error) {
	w := &watchedFiles{changed: make(chan struct{}, 1), errors: map[string]error{}}
	loadMap := func() error {
		m, err := netmap.Load(p.cfg.MapDir)
		if err == nil {
			p.accessLog.Update(m) // first, so that the first request of a new route is logged
			p.table.Store(newTable(m, p.table.Load()))
		}
		return err
	}
	loadCertificates := func() error {
		set, err := certs.Load(p.cfg.Dir)
		if err == nil {
			p.certificates.Store(set)
		}
		return err
	}
	loadPasswords := func() error {
		texts, err := certs.LoadPasswords(p.cfg.Dir)
		p.passwords.load(texts)
		return err
	}
	if err := p.watchFile(ctx, w, p.cfg.MapDir, netmap.File, loadMap); err != nil {
		return nil, err
	}
	// Fail to start after a load error, so that this process does not replace a running proxy that has valid routes.
	if problems := w.problems(); len(problems) > 0 {
		return nil, errors.New(problems[0])
	}
	if err := p.watchFile(ctx, w, p.cfg.Dir, login.File, p.loadLogins); err != nil {
		return nil, err
	}
	if err := p.watchFile(ctx, w, p.cfg.Dir, certs.PasswordsFile, loadPasswords); err != nil {
		return nil, err
	}
	return w, p.watchFile(ctx, w, p.cfg.Dir, certs.File, loadCertificates)
}

// watchFile calls load now and whenever the file is replaced.
func (p *Proxy) watchFile(ctx context.Context, w *watchedFiles, dir, name string, load func() error) error {
	events, err := fsnotify.NewWatcher()
	if err != nil {
		return fmt.Errorf("watch %s: %w", name, err)
	}
	if err := events.Add(dir); err != nil {
		events.Close()
		return fmt.Errorf("watch %s in %s: %w", name, dir, err)
	}
	w.loaded(name, load())
	p.running.Go(func() {
		defer events.Close()
		for {
			select {
			case <-ctx.Done():
				return
			case <-events.Errors: // the event queue overflowed, so a change may have been missed
				w.loaded(name, load())
			case e := <-events.Events:
				// The daemon deletes these files if they are outdated.
				revoked := (name == login.File || name == certs.PasswordsFile) && e.Has(fsnotify.Remove)
				if filepath.Base(e.Name) == name && (e.Has(netmap.Changes) || revoked) {
					w.loaded(name, load())
				}
			}
		}
	})
	return nil
}
