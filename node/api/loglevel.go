package api

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"muster/node/config/setting"
	"muster/node/feature"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

// Verbosity temporarily raises the verbosity of a log. Mesos: 3rdparty/libprocess/src/logging.cpp.
type Verbosity struct{ now atomic.Pointer[levelOverride] }

type levelOverride struct {
	level uint32
	until time.Time
}

// Set overrides the level for the duration d. Any level above 0 enables debug logging.
func (v *Verbosity) Set(level uint32, d time.Duration) {
	if v != nil {
		v.now.Store(&levelOverride{level, time.Now().Add(d)})
	}
}

// Level returns the temporary log level, or 0 if it has expired.
func (v *Verbosity) Level() uint32 {
	if v == nil {
		return 0
	}
	if l := v.now.Load(); l != nil && time.Now().Before(l.until) {
		return l.level
	}
	return 0
}

// SetLogLevel serves the SET_LOGGING_LEVEL call of the master API and the agent API.
func (c Config) SetLogLevel(w http.ResponseWriter, r *http.Request, set interface {
	GetLevel() uint32
	GetDuration() *mesos.DurationInfo
}) error {
	if err := c.ACLs.Authorize(feature.Principal(r), acl.SetLogLevel); err != nil {
		return Errorf(http.StatusForbidden, "%v", err)
	}
	c.Verbosity.Set(set.GetLevel(), time.Duration(set.GetDuration().GetNanoseconds()))
	WriteEmpty(w, http.StatusOK)
	return nil
}

// toggleLog serves /logging/toggle, which returns the level or sets it temporarily. Mesos:
// 3rdparty/libprocess/src/logging.cpp, Logging::toggle.
func (c Config) toggleLog(w http.ResponseWriter, r *http.Request) error {
	if err := AllowMethods(w, r, http.MethodGet, http.MethodPost); err != nil {
		return err
	}
	if err := c.Authorize(r, acl.GetEndpoints, "/logging/toggle"); err != nil {
		return err
	}
	q := r.URL.Query()
	level, lasts := q.Get("level"), q.Get("duration")
	switch {
	case level == "" && lasts == "":
		WriteBody(w, http.StatusOK, TextPlain, fmt.Appendln(nil, c.Verbosity.Level()))
		return nil
	case lasts == "":
		return Errorf(http.StatusBadRequest, "Expecting 'duration=value' in query.")
	case level == "":
		return Errorf(http.StatusBadRequest, "Expecting 'level=value' in query.")
	case r.Header.Get("Sec-Fetch-Site") == "cross-site": // any web page can trigger a GET with an image tag
		return Errorf(http.StatusForbidden, "Cross-origin requests may not make changes.")
	}
	n, err := strconv.ParseUint(level, 10, 31)
	if err != nil {
		return Errorf(http.StatusBadRequest, "Invalid level '%s': expecting a whole number, such as 1.", level)
	}
	d, err := setting.ParseDuration(lasts)
	if err != nil || d < 0 {
		return Errorf(http.StatusBadRequest, "Invalid duration '%s': expecting a duration such as 10secs or 15mins.", lasts)
	}
	return c.SetLogLevel(w, r, &master.Call_SetLoggingLevel{
		Level: new(uint32(n)), Duration: &mesos.DurationInfo{Nanoseconds: new(d.Nanoseconds())},
	})
}

// Log wraps log in a logger that also emits debug messages while v's level is raised.
func (v *Verbosity) Log(log *slog.Logger) *slog.Logger { return slog.New(verbose{log.Handler(), v}) }

type verbose struct {
	slog.Handler
	v *Verbosity
}

func (h verbose) Enabled(ctx context.Context, l slog.Level) bool {
	return h.Handler.Enabled(ctx, l) || h.v.Level() > 0
}

func (h verbose) WithAttrs(a []slog.Attr) slog.Handler { return verbose{h.Handler.WithAttrs(a), h.v} }

func (h verbose) WithGroup(name string) slog.Handler { return verbose{h.Handler.WithGroup(name), h.v} }
