package oracle

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Oracle is the state that a journal implies. The journal has these lines, where DATA is a list of SESSION=COUNT:
//
//	start INSTANCE SESSION DATA   a writer has started and found DATA
//	ack INSTANCE SESSION DATA     the session's writes up to DATA are durable
//	restore INSTANCE - DATA       the instance may go back once, to a backup that holds at least DATA
//	revert INSTANCE -             the instance may go back once, to a volume as one of its sessions left it
//	overlap INSTANCE -            the current session may continue to write after the next one has started
//	exclusive INSTANCE -          withdraws an overlap, which must not have happened
//	settle INSTANCE -             no restore, revert or overlap is pending any longer
type Oracle struct {
	Violations []string
	Starts     int
	Acks       int
	Overlaps   int // acknowledgments of sessions that were permitted to outlive the start of the next

	instances map[string]*instance
	acked     Data
}

type instance struct {
	session string // the latest
	current Data   // acknowledged writes that the next start must find
	earlier []Data // the final value of current in each earlier session
	backups []Data // pending restores
	reverts int    // pending reverts
	overlap overlap
}

// overlap is the permission of one session to outlive the start of the next. The zero value permits nothing.
type overlap struct {
	session  string
	data     Data // the session's element of instance.earlier; nil while it is the latest
	happened bool
}

// New returns the state of an empty journal.
func New() *Oracle { return &Oracle{instances: map[string]*instance{}, acked: Data{}} }

func (o *Oracle) instance(name string) *instance {
	if o.instances[name] == nil {
		o.instances[name] = &instance{current: Data{}}
	}
	return o.instances[name]
}

// Current returns the acknowledged writes that an instance's volume must hold.
func (o *Oracle) Current(name string) Data { return maps.Clone(o.instance(name).current) }

// Acknowledged returns all acknowledged writes, including those that a restore or a revert has set aside.
func (o *Oracle) Acknowledged() Data { return maps.Clone(o.acked) }

// Require records a violation unless found holds all writes in want.
func (o *Oracle) Require(subject string, found, want Data) {
	if missing := found.Missing(want); len(missing) > 0 {
		o.report("data loss: %s lacks acknowledged writes: %v", subject, missing)
	}
}

func (o *Oracle) report(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(o.Violations, text) {
		o.Violations = append(o.Violations, text)
	}
}

// Apply processes the next line of the journal. It returns an error only if the line is malformed.
func (o *Oracle) Apply(line string) error {
	fields := strings.Fields(line)
	if len(fields) < 3 {
		return fmt.Errorf("journal line %.80q: expected at least three fields", line)
	}
	data, err := parseData(fields[3:])
	if err != nil {
		return fmt.Errorf("journal line %.80q: %w", line, err)
	}
	name, session := fields[1], fields[2]
	switch i := o.instance(name); fields[0] {
	case "start":
		o.start(name, session, data)
	case "ack":
		o.acknowledge(name, session, data)
	case "restore":
		i.backups = append(i.backups, data)
	case "revert":
		i.reverts++
	case "overlap":
		i.overlap = overlap{session: i.session}
	case "exclusive":
		if i.overlap.happened {
			o.reportTwoWriters(name, i.overlap.session)
		}
		i.overlap = overlap{}
	case "settle":
		i.backups, i.reverts = nil, 0
		i.overlap = overlap{}
	default:
		return fmt.Errorf("journal line %.80q: unknown kind", line)
	}
	return nil
}

func (o *Oracle) acknowledge(name, session string, data Data) {
	o.Acks++
	o.acked.Merge(data)
	switch i := o.instance(name); {
	case session == i.session:
		i.current.Merge(data)
	case session == i.overlap.session:
		o.Overlaps++
		i.overlap.happened = true
		i.overlap.data.Merge(data) // a revert to its volume must find these writes
	default:
		o.reportTwoWriters(name, session)
	}
}

func (o *Oracle) reportTwoWriters(name, session string) {
	o.report("runs twice: %s wrote in session %s after session %s had started", name, session, o.instance(name).session)
}

func (o *Oracle) start(name, session string, found Data) {
	o.Starts++
	i, durable := o.instance(name), Data{}
	for s, n := range found { // a write that was never acknowledged may still disappear
		if o.acked[s] > 0 {
			durable[s] = min(n, o.acked[s])
		}
	}
	holds := func(want Data) bool { return len(found.Missing(want)) == 0 }
	switch backup := slices.IndexFunc(i.backups, holds); {
	case holds(i.current):
	case len(found) == 0:
		o.report("starts empty: %s in session %s", name, session)
	case i.reverts > 0 && slices.ContainsFunc(i.earlier, func(d Data) bool { return maps.Equal(d, durable) }):
		i.reverts--
	case backup >= 0:
		i.backups = slices.Delete(i.backups, backup, backup+1)
	default:
		o.Require(name+" at the start of session "+session, found, i.current)
	}
	if i.session == i.overlap.session {
		i.overlap.data = i.current
	}
	i.session, i.current, i.earlier = session, durable, append(i.earlier, i.current)
}
