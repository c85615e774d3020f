// Command look is the only program in test images: one static binary that prints what a container sees and performs a
// few simple actions.
//
//	look VERB [ARG…] [-- VERB [ARG…]]…
package main
