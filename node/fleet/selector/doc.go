// Package selector selects members by name, pool and trusted label. It uses only facts that an admin has assigned, so a
// node cannot make a selector match it.
package selector
