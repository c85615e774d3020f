package accesslog

import (
	"fmt"
	"sync"
	"time"
)

const (
	problemDuration = 10 * time.Minute // how long the status shows a problem after the last dropped line
	recountInterval = time.Minute      // how often the count changes; the proxy logs each new text of a problem
)

// dropCounter counts the lines that all logs of a node have dropped since the problem began.
type dropCounter struct {
	began chan struct{}

	mu       sync.Mutex
	count    int64
	cause    error
	last     time.Time
	text     string
	textTime time.Time
}

func (d *dropCounter) add(lines int64, cause error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.count == 0 {
		signal(d.began)
	}
	d.count += lines
	d.cause = cause
	d.last = time.Now()
}

func (d *dropCounter) problems(now time.Time) []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.count == 0 || now.Sub(d.last) >= problemDuration {
		d.count = 0
		d.text = ""
		return nil
	}
	if d.text == "" || now.Sub(d.textTime) >= recountInterval {
		d.text = fmt.Sprintf("the access log has dropped lines (at least %d): %v", d.count, d.cause)
		d.textTime = now
	}
	return []string{d.text}
}
