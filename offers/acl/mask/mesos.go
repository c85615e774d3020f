package mask

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"muster/offers/extension/composelabel"
	"muster/offers/mesos"
)

// Task returns a masked copy of t, or t itself if it has nothing to hide.
func Task(t *mesos.Task) *mesos.Task {
	return masked(t, func(t *mesos.Task, w *walker) {
		w.container(t.GetContainer())
		w.command(t.GetHealthCheck().GetCommand())
		if check := t.GetHealthCheck().GetHttp(); check != nil {
			w.replace(check.Path, FileName(check.GetPath()))
		}
		w.labels(t.GetLabels())
	})
}

// Executor returns a masked copy of e, or e itself if it has nothing to hide.
func Executor(e *mesos.ExecutorInfo) *mesos.ExecutorInfo {
	return masked(e, func(e *mesos.ExecutorInfo, w *walker) {
		w.container(e.GetContainer())
		w.command(e.GetCommand())
		w.labels(e.GetLabels())
	})
}

// Command returns a masked copy of c, or c itself if it has nothing to hide.
func Command(c *mesos.CommandInfo) *mesos.CommandInfo {
	return masked(c, func(c *mesos.CommandInfo, w *walker) { w.command(c) })
}

// masked copies m only if that is necessary. Most tasks have nothing to hide, and the encoded forms of a large cluster's
// tasks are cached by their addresses.
func masked[M proto.Message](m M, walk func(M, *walker)) M {
	var probe walker
	walk(m, &probe)
	if !probe.found {
		return m
	}
	m = proto.CloneOf(m)
	walk(m, &walker{write: true})
	return m
}

// walker finds the texts to hide in a message, and replaces them if write is set.
type walker struct{ write, found bool }

// replace handles one optional field.
func (w *walker) replace(field *string, shown string) {
	if field == nil || *field == shown {
		return
	}
	w.found = true
	if w.write {
		*field = shown
	}
}

func (w *walker) command(c *mesos.CommandInfo) {
	if c == nil {
		return
	}

	w.replace(c.Value, Value(c.GetValue()))
	if shown := Arguments(c.Arguments); !slices.Equal(shown, c.Arguments) {
		w.found = true
		if w.write {
			c.Arguments = shown
		}
	}
	for _, v := range c.GetEnvironment().GetVariables() {
		w.replace(v.Value, Value(v.GetValue()))
	}
	for _, u := range c.GetUris() {
		w.replace(u.Value, URI(u.GetValue()))
	}
}

func (w *walker) container(c *mesos.ContainerInfo) {
	for _, p := range c.GetDocker().GetParameters() {
		w.replace(p.Value, DockerParameter(p.GetKey(), p.GetValue()))
	}
}

func (w *walker) labels(labels *mesos.Labels) {
	inCompose := slices.ContainsFunc(labels.GetLabels(), func(l *mesos.Label) bool {
		return l.GetKey() == composelabel.Project
	})
	for _, l := range labels.GetLabels() {
		w.replace(l.Value, Label(l.GetKey(), l.GetValue(), inCompose))
	}
}
