package services

import "testing"

func TestReplacementPrefersNodeWhoseAddressClientsUse(t *testing.T) {
	const (
		stopFirst = `,"upgradeStrategy":{"minimumHealthCapacity":0,"maximumOverCapacity":0}`
		bridge    = `,"networks":[{"mode":"container/bridge"}]`
		host      = inProject + stopFirst
		published = inProject + bridge + `,"publish":[{"port":53}]`
		hidden    = inProject + bridge + `,"publish":[{"port":53,"clientAddress":"hide"}]`
		portRange = `"publish":[{"port":2000,"endPort":3000,"nodes":"instances"}]` + bridge

		startUpdate = `change /w :: {"cmd":"new"}, `
		update      = startUpdate + "is w#1 KILLED, "
		recreate    = `change /w :: {"instances":0,"publish":[],"labels":{"muster.compose.project":"p",` +
			`"muster.compose.stopped":"true"}}, is w#1 KILLED, change /w :: {"instances":1,` + published + `}, `
	)
	for name, c := range map[string]struct{ fields, steps, want string }{
		"host network":     {host, update + "b, a", "a"},
		"published port":   {published + stopFirst, update + "b, a", "a"},
		"port range":       {portRange + stopFirst, update + "b, a", "a"},
		"start first":      {published, startUpdate + "b, a", "a"},
		"recreated":        {published + stopFirst, recreate + "b, a", "a"},
		"hidden address":   {hidden + stopFirst, update + "b", "b"},
		"ordinary service": {`"cpus":1` + stopFirst, update + "b", "b"},
		"ports in use":     {inProject, startUpdate + "b", "b"},
		"node is gone":     {host, update + "nodes a=unreachable b, b", "b"},
		"node is full":     {host, update + "b, b", "b"},
		"task has failed":  {portRange, "is w#1 FAILED, b", "b"},
	} {
		w := newWorld(t)
		w.s.images.pulling = false
		out := w.playOffers("nodes a b, run :: " + dockerService + c.fields + "}, a, is w#1 RUNNING, " + c.steps)
		if i := w.s.tasks[w.ids["w#2"]]; i == nil || i.Host != c.want {
			t.Errorf("%s: the replacement is not on %s:\n%s", name, c.want, out)
		}
	}
}
