// Package fair shares what a node can do only so much of at a time among frameworks: however
// much one of them has waiting, another one's first is next.
package fair
